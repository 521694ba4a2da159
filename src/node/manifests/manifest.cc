#include "manifests/manifest.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/api/yaml_file.h"
#include "mk/base/strings.h"
#include "mk/pki/certificate.h"

namespace mk::node {
namespace {

using api::Json;
using Content = ManifestFile::Content;

constexpr std::string_view kSkipMark = ".skip";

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

// Two of the three fields are enough, so that a manifest with a misspelt one is an error and not another
// file.
bool resembles_object(const Json& document) {
  constexpr std::string_view kFields[] = {"apiVersion", "kind", "metadata"};
  const auto has = [&document](std::string_view field) { return api::member(document, field) != nullptr; };
  return std::ranges::count_if(kFields, has) >= 2;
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
  if (trim(text).empty()) return ManifestFile{Content::kBlank};
  auto documents = api::parse_manifest_file(text);
  if (!documents.ok()) {
    const bool names_version = replace_all(text, {"\0", 1}, "").find("apiVersion") != std::string::npos;
    return names_version ? Result<ManifestFile>(documents.error()) : ManifestFile{Content::kOther};
  }
  if (std::ranges::all_of(*documents, &Json::is_null)) return ManifestFile();
  if (is_kustomization(path)) {
    if (std::ranges::all_of(*documents, only_lists_files)) return ManifestFile{Content::kOther};
    return Error(
        Reason::kInvalid,
        "mk does not run kustomize; use the output of kustomize build instead, or skip this directory "
        "with a file DIRECTORY.skip");
  }
  if (std::ranges::none_of(*documents, resembles_object)) return ManifestFile{Content::kOther};
  ManifestFile out{.ends_within_line = ends_within_line(text)};
  for (std::size_t number = 0; Json & document : *documents) {
    const std::string where = fmt::format("document {}", ++number);
    if (document.is_null()) continue;
    if (auto done = values.substitute(document); !done.ok()) return std::move(done).error().wrap(where);
    MK_TRY(add(document, where, out.manifests));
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
  return out;
}

}  // namespace mk::node
