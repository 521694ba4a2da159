#include "manifests/manifest.h"
#include "mk/api/yaml_file.h"

#include <fmt/format.h>

#include <algorithm>

namespace mk::node {
namespace {

using api::Json;

Result<void> add(const Json& object, const std::string& where, std::vector<Manifest>& out) {
  const auto kind = api::str(object, "kind");
  if (kind.ends_with("List") && api::find(object, "items") != nullptr) {
    for (const Json& item : api::list(object, "items")) MK_TRY(add(item, where, out));
    return ok();
  }
  Manifest manifest;
  manifest.gvk = api::parse_gvk(api::str(object, "apiVersion"), kind);
  manifest.key = api::Key(std::string(api::str(object, "metadata.namespace")),
                          std::string(api::str(object, "metadata.name")));
  if (kind.empty() || manifest.gvk.version.empty() || manifest.key.name.empty())
    return Error(Reason::kInvalid, where + ": an object needs apiVersion, kind and metadata.name");
  manifest.object = object;
  out.push_back(std::move(manifest));
  return ok();
}

bool carries_others(const Manifest& manifest) {
  return manifest.gvk.kind == "Namespace" || manifest.gvk.kind == "CustomResourceDefinition";
}

}  // namespace

Result<std::vector<Manifest>> read_manifests(std::string_view text) {
  MK_ASSIGN(const auto documents, api::parse_manifest_file(text));
  std::vector<Manifest> out;
  for (std::size_t i = 0; i < documents.size(); ++i)
    if (!documents[i].is_null()) MK_TRY(add(documents[i], fmt::format("document {}", i + 1), out));
  std::stable_partition(out.begin(), out.end(), carries_others);
  return out;
}

bool ends_within_line(std::string_view text) {
  while (text.ends_with('\0')) text.remove_suffix(1);  // UTF-16 and UTF-32 pad the last character.
  return !text.ends_with('\n') && !text.ends_with('\r') && !text.ends_with('}');
}

std::string AppliedFile::str() const {
  api::JsonObject out{{"sum", sum}, {"objects", api::JsonArray(objects.begin(), objects.end())}};
  if (!kept.empty()) out["kept"] = api::JsonArray(kept.begin(), kept.end());
  if (!error.empty()) out["error"] = error;
  return api::to_json(out);
}

AppliedFile AppliedFile::parse(std::string_view text) {
  const auto json = api::parse_json(text, own_data());
  AppliedFile out;
  if (!json.ok()) return out;
  out.sum = api::str(*json, "sum");
  out.objects = api::strings(*json, "objects");
  out.kept = api::strings(*json, "kept");
  out.error = api::str(*json, "error");
  return out;
}

}  // namespace mk::node
