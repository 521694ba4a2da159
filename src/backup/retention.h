#pragma once

#include <set>
#include <string>
#include <vector>

#include "manifest.h"
#include "mk/instance/options.h"

// Which backups stay. All pure.
namespace mk::backup {

struct Retention {
  std::size_t newest = 0;  // 0 keeps all
  std::size_t weekly = 0, monthly = 0;
  std::set<std::string> own_clusters = {};  // Only their backups count, and only theirs expire.
  std::set<std::string> damaged = {};       // repositories
};

// An explicit --backup-retention turns the defaults of the other two settings off.
Retention retention_of(const instance::Options& options);

// Indexes of backups, the oldest first.
struct Expiry {
  std::vector<std::size_t> expired = {};
  std::vector<std::size_t> kept_by_age = {};  // They go first when the destination is full.
};

// `all` has the oldest first. For each volume of the newest backup, the newest consistent copy stays. While
// that copy is in a damaged repository, all earlier ones stay too.
Expiry apply_retention(const std::vector<Manifest>& all, const Retention& retention);

// Gives `next` the last copy of each claim that was deleted in the last 30 days.
void keep_deleted_claims(Manifest& next, const Manifest& previous);

}  // namespace mk::backup
