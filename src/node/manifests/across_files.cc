#include "manifests/across_files.h"

#include <fmt/format.h>

#include <algorithm>

#include "manifests/records.h"
#include "mk/base/finding.h"

namespace mk::node {
namespace {

bool merge_into(api::Json& whole, const api::Json& part) {
  if (!whole.is_object() || !part.is_object()) return whole == part;
  return std::ranges::all_of(part.get_object(), [&whole](const auto& each) {
    const auto [place, is_new] = whole.get_object().emplace(each.key(), each.value());
    return is_new || merge_into(place->value(), each.value());
  });
}

std::string mismatch_of(const ManifestSet& set, const std::string& folder,
                        const std::vector<std::string>& resources) {
  std::set<std::string> listed;
  for (std::string_view entry : resources) {
    if (entry.starts_with("./")) entry.remove_prefix(2);
    if (entry.ends_with('/')) entry.remove_suffix(1);
    const std::string path = folder + std::string(entry), below = path + "/";
    bool is_found = set.files.contains(path);
    listed.insert(path);
    for (auto at = set.files.lower_bound(below); at != set.files.end() && at->first.starts_with(below);
         ++at) {
      listed.insert(at->first);
      is_found = true;
    }
    if (!is_found) return fmt::format("it lists {}, which is no manifest below it", excerpt(entry));
  }
  for (auto at = set.files.lower_bound(folder); at != set.files.end() && at->first.starts_with(folder); ++at)
    if (!at->second.manifests.empty() && !listed.contains(at->first))
      return fmt::format("it leaves out {0}; list that file, or add a file {0}.skip", excerpt(at->first));
  return "";
}

}  // namespace

void merge_duplicates(ManifestSet& set) {
  std::map<std::string, std::vector<std::pair<std::string, Manifest*>>> forms;
  for (auto& [path, file] : set.files)
    for (Manifest& each : file.manifests) {
      const RecordedObject object{each.gvk, {each.key.ns.empty() ? "default" : each.key.ns, each.key.name}};
      forms[object.identity()].emplace_back(path, &each);
    }
  for (const auto& [identity, all] : forms) {
    Manifest& whole = *all.front().second;
    for (const auto& [path, form] : all) {
      if (form->object == whole.object) continue;
      whole.digest = short_digest(whole.digest + form->digest);
      if (!merge_into(whole.object, form->object))
        set.files[path].error = fmt::format("{} {}: {} has it too, with other content", whole.gvk.kind,
                                            whole.key.str(), all.front().first);
    }
    for (std::size_t i = 1; i < all.size(); ++i) *all[i].second = whole;
  }
}

void check_kustomizations(ManifestSet& set) {
  for (auto& [path, file] : set.files)
    if (file.resources) file.error = mismatch_of(set, path.substr(0, path.rfind('/') + 1), *file.resources);
}

}  // namespace mk::node
