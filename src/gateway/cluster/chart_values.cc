#include "cluster/chart_values.h"

#include "mk/api/patch.h"
#include "mk/api/secrets.h"
#include "mk/api/views/corev1.h"

namespace mk::gateway {
namespace {

Result<void> merge_values_file(std::string_view text, api::Json& values) {
  MK_ASSIGN(const auto documents, api::parse_yaml_documents(text));
  for (const api::Json& each : documents) {
    if (each.is_null()) continue;
    if (!each.is_object()) return Error(Reason::kInvalid, "it is not a YAML mapping");
    MK_ASSIGN(values, api::apply_merge_patch(values, each));
  }
  return ok();
}

}  // namespace

MergedValues merge_chart_values(const api::Object& config, const SecretLookup& find_secret) {
  MergedValues out;
  if (const auto read = merge_values_file(config.text_at("spec.valuesContent"), out.values); !read.ok())
    out.unreadable.push_back("valuesContent: " + read.error().message());
  if (auto merged = api::apply_merge_patch(out.values, api::object(config.json(), "spec.values"));
      merged.ok())
    out.values = std::move(*merged);
  else
    out.unreadable.push_back("values: " + merged.error().message());
  for (const api::Json& each : api::list(config.json(), "spec.valuesSecrets")) {
    const api::Key name(std::string(config.ns()), std::string(api::str(each, "name")));
    const api::Object secret = find_secret(name);
    for (const std::string& key : api::strings(each, "keys")) {
      const std::string source = "the key " + key + " of the Secret " + name.str();
      // As in k3s, ignoreUpdates makes the Secret optional.
      if (!api::corev1::Secret(secret).data().contains(key) && !api::flag(each, "ignoreUpdates"))
        out.unreadable.push_back(source + ": it does not exist");
      // The parser's message may quote the Secret.
      if (!merge_values_file(api::secret_value(secret, key), out.values).ok())
        out.unreadable.push_back(source + ": it is not a YAML mapping");
    }
  }
  return out;
}

}  // namespace mk::gateway
