#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "mk/api/places.h"

// Which applications and claims the backups have. The newest manifest answers that for all earlier backups,
// so a restore reads none of them to say what is still missing. All pure.
namespace mk::backup {

struct Holding {
  std::string resource = {}, ns = {}, name = {};  // The resource is named as in "deployments.apps".
  std::int64_t first = 0, last = 0;               // Each backup with a number in this range has the object.

  // The newest of these backups that has the object, or 0.
  std::int64_t newest_among(const std::set<std::int64_t>& numbers) const;

  static void fields(auto&& field) {
    field("resource", &Holding::resource);
    field("namespace", &Holding::ns);
    field("name", &Holding::name);
    field("first", &Holding::first);
    field("last", &Holding::last);
  }
};

// The inventory has the long-lived workloads and the claims.
bool is_in_inventory(std::string_view resource);
// Those of a site, without a range.
std::vector<Holding> holdings_of(const api::places::Site& site);

// The inventory of the backup `number`, which has the `present` objects. `earlier` is that of the backup
// `previous`. An object that is gone stays listed while one of the `kept` backups has it.
std::vector<Holding> next_inventory(std::vector<Holding> present, std::int64_t number,
                                    const std::vector<Holding>& earlier, std::int64_t previous,
                                    const std::set<std::int64_t>& kept);

}  // namespace mk::backup
