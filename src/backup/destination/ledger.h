#pragma once

#include <optional>

#include "destination/line.h"
#include "destination/record.h"
#include "destination/run.h"

namespace mk::backup {

// What a destination holds, beside the cluster's record of it.
struct Ledger {
  Catalog catalog;
  DestinationRecord record = {};
  Listing listing = {};                  // A backup whose manifest cannot be read is among the unreadable.
  std::vector<Manifest> manifests = {};  // the summaries of listing.backups
  std::int64_t last_number = 0;          // of all destinations
  Ancestry ancestry = {};                // of this cluster
  std::vector<Manifest> foreign_manifests = {};  // the summaries of listing.foreign
  Ancestry continued = {};  // the backup from which a site was restored that has made no backup yet

  // The backups of this cluster that another line has as its ancestors too.
  std::set<std::string> shared_backups() const;
  // Makes the foreign backups of this number the oldest own ones, so that they can be deleted. Returns how
  // many.
  std::size_t take_foreign(std::int64_t number);
  // The snapshots that the backups of all lines name, by repository.
  std::map<std::string, std::set<std::string>> named_snapshots() const;
  // The repository that gets the next backup's own files.
  std::string site_repository() const;
  // Fails if another disk, or none, is now in its place. Blocking.
  Result<void> check_still_there() const;
};

// Lists the destination and compares it with its record. It changes neither. kConflict: the destination
// belongs to another cluster. kNotFound: its backups are gone.
rt::Task<Result<Ledger>> open_ledger(const Run& run, std::string address);
// Writes the record. It requires the turn.
rt::Task<Result<void>> save_record(const Run& run, DestinationRecord& record);

// Lists the damaged repositories in a file of the destination, which outlives the cluster.
rt::Task<> mark_damage(const Run& run, Ledger ledger);
// Adds the volumes and images of that list to the record. Blocking.
void read_marked_damage(const Catalog& catalog, DestinationRecord& record);
// Those that were last seen at this server's destinations, or all.
rt::Task<Result<std::vector<DestinationRecord>>> read_records(const Run& run, bool only_own);
// Stops the reports of what a destination has lost, and lets backups begin again in an empty one.
rt::Task<Result<std::vector<std::string>>> accept_loss(const Run& run, std::string address);

rt::Task<Result<std::string>> site_id(const Run& run);
// The digest of the repository's file `config`; "" if it cannot be read. Blocking.
std::string identity_of(const Catalog& catalog, const std::string& repository);

// A returning server's retention must keep the backup from which its site was restored, although no backup of
// the new line names it yet. Both block.
Result<void> mark_continued(const Catalog& catalog, const Listed& backup);
Result<void> unmark_continued(const Catalog& catalog);

}  // namespace mk::backup
