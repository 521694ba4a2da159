#include "cluster/chart_values.h"

#include "mk/api/patch.h"
#include "mk/api/secrets.h"
#include "mk/api/views/corev1.h"

namespace mk::gateway {
namespace {

// A null also removes the chart's own default, which leaves a port out, or off the Service.
Result<void> merge_values(const api::Json& more, api::Json& values) {
  MK_ASSIGN(values, api::apply_merge_patch(values, more));
  const auto is_removed = [&more](const std::string& parent, const char* key) {
    const api::Json* found = api::object(more, parent).if_contains(key);
    return found != nullptr && found->is_null();
  };
  for (const char* name : {"web", "websecure"}) {
    const std::string port = std::string("ports.") + name;
    if (is_removed("ports", name)) api::set(values, port + ".enabled", false);
    if (is_removed(port, "expose") || is_removed(port + ".expose", "default"))
      api::set(values, port + ".expose.default", false);
  }
  return ok();
}

Result<void> merge_values_file(std::string_view text, api::Json& values) {
  MK_ASSIGN(const auto documents, api::parse_yaml_documents(text));
  for (const api::Json& each : documents) {
    if (each.is_null()) continue;
    if (!each.is_object()) return Error(Reason::kInvalid, "it is not a YAML mapping");
    MK_TRY(merge_values(each, values));
  }
  return ok();
}

}  // namespace

MergedValues merge_chart_values(const api::Object& config, const SecretLookup& find_secret) {
  MergedValues out;
  if (const auto read = merge_values_file(config.text_at("spec.valuesContent"), out.values); !read.ok())
    out.unreadable.push_back("valuesContent: " + read.error().message());
  if (const auto merged = merge_values(api::object(config.json(), "spec.values"), out.values); !merged.ok())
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
