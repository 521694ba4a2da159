#include "destination/inventory.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <string_view>
#include <tuple>

#include "mk/api/any_object.h"
#include "mk/api/pods.h"

namespace mk::backup {
namespace {

constexpr std::string_view kInventoried[] = {"cronjobs.batch", "daemonsets.apps", "deployments.apps",
                                             "persistentvolumeclaims", "statefulsets.apps"};

}  // namespace

std::int64_t Holding::newest_among(const std::set<std::int64_t>& numbers) const {
  const auto after = numbers.upper_bound(last);
  return after == numbers.begin() || *std::prev(after) < first ? 0 : *std::prev(after);
}

bool is_in_inventory(std::string_view resource) {
  return std::ranges::count(kInventoried, resource) > 0;
}

std::vector<Holding> holdings_of(const api::places::Site& site) {
  std::vector<Holding> out;
  for (const std::string_view resource : kInventoried)
    for (const api::Object& each : site.all(resource.substr(0, resource.find('.')))) {
      const bool is_ephemeral = api::controller_of(api::metadata_of(each)).kind() == "Pod";
      if (!is_ephemeral && !each.deleting())
        out.push_back({std::string(resource), std::string(each.ns()), std::string(each.name())});
    }
  return out;
}

std::vector<Holding> next_inventory(std::vector<Holding> present, std::int64_t number,
                                    const std::vector<Holding>& earlier, std::int64_t previous,
                                    const std::set<std::int64_t>& kept) {
  using Name = std::tuple<std::string, std::string, std::string>;
  std::map<Name, Holding> gone;
  for (const Holding& each : earlier) gone.emplace(Name(each.resource, each.ns, each.name), each);
  for (Holding& each : present) {
    const auto before = gone.extract(Name(each.resource, each.ns, each.name));
    const bool continues = before && before.mapped().last == previous;
    each.first = continues ? before.mapped().first : number;
    each.last = number;
  }
  for (const auto& [name, each] : gone)
    if (each.newest_among(kept) != 0) present.push_back(each);
  return present;
}

}  // namespace mk::backup
