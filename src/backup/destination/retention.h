#pragma once

#include <set>
#include <string>
#include <vector>

#include "destination/manifest.h"

// Which backups stay. All pure.
namespace mk::backup {

struct Retention {
  int newest = 0, weekly = 0, monthly = 0;  // All backups stay if `newest` is 0.
  std::set<std::string> own_clusters = {};  // Only their backups count, and only theirs expire.
  std::set<std::string> damaged = {};       // repositories
};

// The indexes of the backups that have expired. Both lists have the oldest first. For each volume of the
// newest backup, the newest consistent copy stays. While that copy is in a damaged repository, all earlier
// ones stay too.
std::vector<std::size_t> expired_backups(const std::vector<Manifest>& all, const Retention& retention);

// Gives `next` the last copy of each claim that was deleted in the last 30 days, or whose volume is retained.
void keep_deleted_claims(Manifest& next, const Manifest& previous);

}  // namespace mk::backup
