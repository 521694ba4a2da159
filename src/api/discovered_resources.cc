#include "mk/api/discovered_resources.h"

#include <algorithm>

namespace mk::api {
namespace {

Gvk kind_of(const Json& entry, const Gvk& own) {
  return {std::string(str(entry, "group", own.group)), std::string(str(entry, "version", own.version)),
          std::string(str(entry, "kind"))};
}

}  // namespace

std::vector<ResourceInfo> discovered_resources(const Json& resource_list, std::string_view group_version) {
  const Gvk own = parse_gvk(group_version, "");
  std::vector<ResourceInfo> found;
  for (const auto& entry : list(resource_list, "resources")) {
    const auto name = str(entry, "name");
    const auto slash = name.find('/');
    if (slash == std::string_view::npos) {
      auto& resource = found.emplace_back();
      resource.gvr = {own.group, own.version, std::string(name)};
      resource.kind = str(entry, "kind");
      resource.singular = str(entry, "singularName");
      resource.namespaced = flag(entry, "namespaced");
      resource.verbs = strings(entry, "verbs");
      resource.short_names = strings(entry, "shortNames");
      resource.categories = strings(entry, "categories");
      continue;
    }
    const auto of = std::find_if(found.begin(), found.end(), [&](const auto& resource) {
      return resource.gvr.resource == name.substr(0, slash);
    });
    if (of == found.end()) continue;
    of->subresources.push_back(
        Subresource{std::string(name.substr(slash + 1)), kind_of(entry, own), strings(entry, "verbs")});
  }
  return found;
}

}  // namespace mk::api
