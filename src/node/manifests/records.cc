#include "manifests/records.h"

#include <fmt/format.h>

#include "mk/api/record.h"
#include "mk/api/resource.h"
#include "mk/api/views/corev1.h"
#include "mk/base/strings.h"

namespace mk::node {
namespace {

api::Key records_key() {
  return {"kube-system", kManifestManager};
}

}  // namespace

std::optional<RecordedObject> RecordedObject::parse(std::string_view text) {
  const auto words = split(text, ' ');
  if (words.size() != 3) return std::nullopt;
  const api::Gvk gvk = api::parse_gvk(words[0], words[1]);
  const auto slash = words[2].find('/');
  if (slash == std::string_view::npos) return RecordedObject{gvk, api::Key("", std::string(words[2]))};
  return RecordedObject{
      gvk, api::Key(std::string(words[2].substr(0, slash)), std::string(words[2].substr(slash + 1)))};
}

std::string RecordedObject::str() const {
  return fmt::format("{} {} {}", gvk.api_version(), gvk.kind, key.str());
}

std::string RecordedObject::identity() const {
  return fmt::format("{} {} {}", gvk.group, gvk.kind, key.str());
}

Declared::Declared(const ManifestSet& set) {
  for (const auto& [path, file] : set.files)
    for (const Manifest& each : file.manifests) add(each);
}

// Each object is there with and without a namespace, because only the API knows whether it has one.
void Declared::add(const Manifest& manifest) {
  for (const std::string& ns : {std::string(), manifest.key.ns.empty() ? "default" : manifest.key.ns})
    identities_.insert(RecordedObject{manifest.gvk, {ns, manifest.key.name}}.identity());
}

bool Declared::has(std::string_view recorded) const {
  const auto object = RecordedObject::parse(recorded);
  return object && identities_.contains(object->identity());
}

std::string record_key(std::string_view path) {
  std::string out;
  for (const char c : path) {
    const bool is_plain =
        (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '.';
    out += is_plain ? std::string(1, c) : "_" + hex({&c, 1});
  }
  return out;
}

std::string path_of_key(std::string_view key) {
  if (key.starts_with(kSourceKeyPrefix)) key.remove_prefix(kSourceKeyPrefix.size());
  const std::string escaped = replace_all(std::string(key), "_", "%");
  return url_decode(escaped, false).value_or(escaped);
}

rt::Task<Result<Records>> load_records(client::Client& admin) {
  const auto stored = co_await admin.get(api::resources::kConfigMaps, records_key());
  Records out;
  if (!stored.ok() && stored.error().is(Reason::kNotFound)) co_return out;
  if (!stored.ok()) co_return stored.error();
  for (const auto& [key, text] : api::corev1::ConfigMap(*stored).data())
    out.emplace(key, api::record::parse<AppliedFile>(text, own_data()).value_or({}));
  co_return out;
}

rt::Task<Result<void>> save_records(client::Client& admin, const Records& before, const Records& after) {
  api::JsonObject data;
  for (const auto& [key, file] : after) {
    const auto known = before.find(key);
    if (file == (known == before.end() ? AppliedFile() : known->second)) continue;
    data[key] = file == AppliedFile() ? api::Json() : api::text(api::to_json(api::record::encode(file)));
  }
  co_return co_await patch_own_data(admin, api::resources::kConfigMaps, std::move(data));
}

rt::Task<Result<void>> patch_own_data(client::Client& admin, api::Gvr resource, api::JsonObject data) {
  if (data.empty()) co_return ok();
  api::JsonObject patch{{"data", std::move(data)}};
  auto written = co_await admin.patch(resource, records_key(), "", client::PatchType::kMerge, patch,
                                      client::WriteOptions());
  if (!written.ok() && written.error().is(Reason::kNotFound)) {
    patch["apiVersion"] = "v1";
    patch["kind"] = api::find_builtin(resource)->gvk().kind;
    patch["metadata"] = api::JsonObject{{"name", kManifestManager}};
    written = co_await admin.create(resource, "kube-system", api::Object(api::Json(std::move(patch))),
                                    client::WriteOptions());
  }
  if (written.ok()) co_return ok();
  co_return std::move(written).error().wrap("cannot record which manifests are applied");
}

}  // namespace mk::node
