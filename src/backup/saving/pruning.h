#pragma once

#include "destination/ledger.h"
#include "destination/retention.h"

// Deletes backups and their data. The record names each snapshot before its backup goes, so an interruption
// leaves neither a backup without data nor data that the record lacks.
namespace mk::backup {

struct Pruning {
  std::int64_t number = 0;  // a backup to delete, also of another cluster; 0 applies the retention
  bool is_foreign = false;  // That backup is of another line.
  // The destination is short of room, so uploads that a later run could continue go too.
  bool is_full = false;
  std::vector<Entry> in_use = {};       // by the running backup
  std::set<std::int64_t> planned = {};  // the backups of unfinished restores and of inert copies
};

// The indexes of the readable backups that prune() deletes, the oldest first. Pure.
std::vector<std::size_t> backups_to_delete(const std::vector<Manifest>& all, const Retention& retention,
                                           const Pruning& pruning);

// While a backup is missing or unreadable, retention deletes no backup, and no data goes, because that backup
// may need it.
rt::Task<Result<void>> prune(const Run& run, Ledger& ledger, Pruning pruning);

// Confirms an error with the cause kNoSpace, which may come from a node. Blocking.
bool has_filled(const Catalog& catalog);
// Says what takes the space of a full destination, and how to free some. The error follows it. Blocking.
std::string describe_full(const Ledger& ledger);
// restic must write before it can delete, so a file holds some room for it. Blocking.
Result<void> keep_reserve(const Catalog& catalog);

}  // namespace mk::backup
