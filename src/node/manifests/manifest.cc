#include "manifests/manifest.h"

#include <fmt/format.h>

#include <algorithm>

#include "manifests/across_files.h"
#include "mk/api/resource.h"
#include "mk/api/yaml_file.h"
#include "mk/base/strings.h"
#include "mk/pki/certificate.h"

namespace mk::node {
namespace {

using api::Json;
using Content = ManifestFile::Content;

constexpr std::string_view kSkipMark = ".skip";

// The order of keys does not count.
std::string canonical_text(const Json& node) {
  std::vector<std::string> parts;
  if (node.is_array()) std::ranges::transform(node.get_array(), std::back_inserter(parts), canonical_text);
  if (!node.is_object()) return node.is_array() ? "[" + join(parts, ",") + "]" : api::to_json(node);
  for (const auto& each : node.get_object())
    parts.push_back(api::to_json(api::text(each.key())) + canonical_text(each.value()));
  std::ranges::sort(parts);
  return "{" + join(parts, ",") + "}";
}

bool runs_once(const api::Gvk& gvk, const Json& object) {
  if (gvk.group == "batch") return gvk.kind == "Job";
  return gvk.group.empty() && gvk.kind == "Pod" &&
         api::str(object, "spec.restartPolicy", "Always") != "Always";
}

// Server-side apply neither removes a key of stringData nor sees that its value has changed.
void move_string_data(api::JsonObject& secret) {
  const Json* texts = secret.if_contains("stringData");
  const auto is_text = [](const auto& each) { return each.value().is_string(); };
  if (texts == nullptr || !texts->is_object() || !std::ranges::all_of(texts->get_object(), is_text)) return;
  const api::JsonObject moved = texts->get_object();
  Json& data = secret["data"];
  if (data.is_null()) data.emplace_object();
  if (!data.is_object()) return;
  for (const auto& each : moved)
    data.get_object()[each.key()] = api::text(base64_encode(each.value().get_string()));
  secret.erase("stringData");
}

Result<void> add(const Json& written, const SiteValues& values, std::vector<Manifest>& out) {
  if (api::str(written, "kind").ends_with("List") && api::find(written, "items") != nullptr) {
    for (const Json& item : api::list(written, "items")) MK_TRY(add(item, values, out));
    return ok();
  }
  Manifest manifest;
  Json& object = manifest.object = written;
  MK_TRY(values.substitute(object));
  manifest.gvk = api::parse_gvk(api::str(object, "apiVersion"), api::str(object, "kind"));
  manifest.key = api::Key(std::string(api::str(object, "metadata.namespace")),
                          std::string(api::str(object, "metadata.name")));
  if (manifest.gvk.kind.empty() || manifest.gvk.version.empty() || manifest.key.name.empty())
    return Error(Reason::kInvalid, "an object needs apiVersion, kind and metadata.name");
  if (const auto* builtin = api::find_builtin(manifest.gvk); builtin != nullptr && !builtin->namespaced) {
    manifest.key.ns.clear();
    object.at("metadata").as_object().erase("namespace");
  }
  if (manifest.is_secret()) move_string_data(object.as_object());
  manifest.runs_once = runs_once(manifest.gvk, object);
  manifest.digest = short_digest(canonical_text(manifest.runs_once ? written : object));
  const Json* work = api::find(written, manifest.gvk.kind == "Job" ? "spec.template" : "spec");
  if (manifest.runs_once && work != nullptr) manifest.digest.insert(0, short_digest(canonical_text(*work)));
  out.push_back(std::move(manifest));
  return ok();
}

// Two of the three fields are enough, so that a manifest with a misspelt one is an error and not another
// file.
bool resembles_object(const Json& document) {
  constexpr std::string_view kFields[] = {"apiVersion", "kind", "metadata"};
  constexpr std::string_view kGroupsOfTools[] = {"skaffold", "backstage.io", "kind.x-k8s.io", "k3d.io"};
  const auto has = [&document](std::string_view field) { return api::member(document, field) != nullptr; };
  return std::ranges::count_if(kFields, has) >= 2 &&
         std::ranges::count(kGroupsOfTools, api::parse_gvk(api::str(document, "apiVersion"), "").group) == 0;
}

// The files of other tools have nested values, and an answer such as "404: Not Found" has none.
bool resembles_settings(const Json& document) {
  if (!document.is_object()) return document.is_array();
  const api::JsonObject& fields = document.get_object();
  if (fields.contains("error") || fields.contains("errors") || fields.contains("message")) return false;
  return fields.contains("apiVersion") || fields.contains("version") ||
         std::ranges::any_of(fields, [](const auto& each) { return each.value().is_structured(); });
}

bool is_kustomization(std::string_view path) {
  const std::string_view name = path.substr(path.rfind('/') + 1);
  return name == "kustomization.yaml" || name == "kustomization.yml";
}

// Without its changes, the files beside a kustomization would give other objects than their author means.
bool only_lists_files(const Json& kustomization) {
  return kustomization.is_object() && std::ranges::all_of(kustomization.get_object(), [](const auto& each) {
           return each.key() == "apiVersion" || each.key() == "kind" || each.key() == "resources";
         });
}

bool ends_within_line(std::string_view text) {
  while (text.ends_with('\0')) text.remove_suffix(1);  // UTF-16 and UTF-32 pad the last character.
  return !text.ends_with('\n') && !text.ends_with('\r') && !text.ends_with('}');
}

Result<ManifestFile> read_manifest_file(std::string_view path, const std::string& text,
                                        const SiteValues& values) {
  if (trim(text).empty()) return ManifestFile{.may_be_failed_download = true};
  auto documents = api::parse_manifest_file(text);
  if (!documents.ok()) {
    const bool names_version = replace_all(text, {"\0", 1}, "").find("apiVersion") != std::string::npos;
    if (names_version) return documents.error();
    const bool may_be_json_with_comments = trim(text).starts_with('{') && trim(text).ends_with('}');
    return ManifestFile{.content = Content::kOther, .may_be_failed_download = !may_be_json_with_comments};
  }
  if (std::ranges::all_of(*documents, &Json::is_null))
    return ManifestFile{.may_be_failed_download = ends_within_line(text)};
  if (is_kustomization(path)) {
    if (std::ranges::all_of(*documents, only_lists_files))
      return ManifestFile{.content = Content::kOther,
                          .resources = api::strings(documents->front(), "resources")};
    return Error(
        Reason::kInvalid,
        "mk does not run kustomize; use the output of kustomize build instead, or skip this directory "
        "with a file DIRECTORY.skip");
  }
  if (std::ranges::none_of(*documents, resembles_object))
    return ManifestFile{.content = Content::kOther,
                        .may_be_failed_download = std::ranges::none_of(*documents, resembles_settings)};
  ManifestFile out{.ends_within_line = ends_within_line(text), .sum = pki::sha256_hex(text)};
  for (std::size_t number = 0; const Json& document : *documents) {
    const std::string where = fmt::format("document {}", ++number);
    if (document.is_null()) continue;
    if (auto done = add(document, values, out.manifests); !done.ok())
      return std::move(done).error().wrap(where);
  }
  return out;
}

bool is_skipped(const std::string& path, const SetFiles& files) {
  if (path.ends_with(kSkipMark)) return true;
  std::string parent;
  for (const std::string_view name : split(path, '/')) {
    if (files.contains(fmt::format("{}{}{}", parent, name, kSkipMark))) return true;
    const bool is_part_of_chart = name == "templates" || name == "charts" || name == "crds";
    if (is_part_of_chart && files.contains(parent + "Chart.yaml")) return true;
    parent.append(name).append("/");
  }
  return false;
}

}  // namespace

bool may_belong_to_set(std::string_view path) {
  if (path.starts_with('.') || path.find("/.") != std::string_view::npos) return false;
  const std::string name = to_lower(path);
  return name.ends_with(".yaml") || name.ends_with(".yml") || name.ends_with(".json") ||
         path.ends_with(kSkipMark);
}

void erase_skipped(SetFiles& files) {
  std::vector<std::string> skipped;
  for (const auto& [path, text] : files)
    if (is_skipped(path, files)) skipped.push_back(path);
  for (const std::string& path : skipped) files.erase(path);
}

std::string revision_of(const SetFiles& files) {
  constexpr std::size_t kDigits = 12;
  std::string sums;
  for (const auto& [path, text] : files) sums += fmt::format("{}  {}\n", pki::sha256_hex(text), path);
  return pki::sha256_hex(sums).substr(0, kDigits);
}

std::string short_digest(std::string_view text) {
  return pki::sha256_hex(text).substr(0, kShortDigestDigits);
}

std::vector<std::string> ManifestSet::other_files() const {
  std::vector<std::string> out;
  for (const auto& [path, file] : files)
    if (file.content == Content::kOther) out.push_back(path);
  return out;
}

bool ManifestSet::has_objects() const {
  return std::ranges::any_of(files, [](const auto& each) { return !each.second.manifests.empty(); });
}

ManifestSet read_manifest_set(const SetFiles& files, SiteValues values) {
  ManifestSet out{{}, std::move(values)};
  std::size_t objects = 0;
  for (const auto& [path, text] : files) {
    auto file = read_manifest_file(path, text, out.values);
    if (file.ok()) objects += file->manifests.size();
    if (objects > kSetObjectsMax)
      file = Error(Reason::kInvalid, fmt::format("the set has more than {} objects", kSetObjectsMax));
    out.files[path] = file.ok() ? std::move(*file) : ManifestFile{.error = file.error().message()};
  }
  merge_duplicates(out);
  check_kustomizations(out);
  return out;
}

}  // namespace mk::node
