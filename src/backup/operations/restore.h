#pragma once

#include <functional>
#include <string>
#include <vector>

#include "destination/listing.h"
#include "destination/record.h"
#include "mk/volumes/plan.h"
#include "operations/operation_store.h"

// Chooses a backup, and restores what a node or a site has lost. Volumes get a VolumeOperation each, and
// images are listed in a file of this server until they are restored.
namespace mk::backup {

struct ChosenBackup {
  Manifest manifest;
  std::vector<std::string> notes = {};
  std::vector<Entry> missing = {};  // asked for, but without a copy; each has its error
  bool has_only_deleted = false;  // The entries are the last copies of claims that the backup no longer had.
  std::vector<std::string> doubts = {};  // the choices that the request leaves open
  std::set<std::string> intact = {};     // The volumes with these uids keep their data, and raise no doubt.
};
// The entries that the spec asks for, from the newest backup that has one.
rt::Task<Result<ChosenBackup>> choose_saved(const Run& run, volumes::OperationSpec spec);
// The same for a restore, with notes on newer data in the trash. A node's restore fails on a doubt.
rt::Task<Result<ChosenBackup>> choose_backup(const Run& run, volumes::OperationSpec spec);
// What one backup can give for the request. `held` has the uids of the requested node's present volumes.
// Pure.
ChosenBackup requested_part(Manifest manifest, const volumes::OperationSpec& request,
                            const std::set<std::string>& held);

// The known damage of the repository that has this entry of a backup; null if there is none.
const Damage* damage_in(const std::vector<DestinationRecord>& records, std::int64_t number,
                        const Entry& entry);
// Notes each entry whose repository is known to be damaged.
void note_damage(ChosenBackup& out, const std::vector<DestinationRecord>& records);
// For an undelete: the backups that have newer data than these entries, or why that is not known.
rt::Task<std::vector<std::string>> note_newer_backups(const Run& run, std::vector<volumes::Trashed> trashed);

struct EarlierBackup {
  std::int64_t number;
  std::function<Manifest()> load;  // A backup that cannot be read has no entries.
};
std::vector<EarlierBackup> backups_before(const AllBackups& all, const Manifest& manifest);
// Compares each flawed copy with those of the earlier backups, which have the newest first, and then the
// claims with each other.
void prefer_sound(ChosenBackup& out, const std::vector<EarlierBackup>& earlier,
                  const std::vector<DestinationRecord>& records);
// kConflict: there is a doubt.
Result<void> check_determined(const ChosenBackup& chosen);

// Prints the files that this stopped machine has at the paths of its node's volumes. Returns the names of
// those volumes, unless its last cluster has made the backup.
std::vector<std::string> show_found_files(const Manifest& manifest, const std::string& node,
                                          const std::string& last_cluster);

struct Missing {
  std::vector<Entry> entries;  // the images, and the volumes that another operation holds
  std::vector<Operation> operations;
};
// Begins to restore what the backup has of a node, or of all nodes. Data that is present stays. A named node
// also gets the volumes that are withheld from it. The copies on the run's predecessor, and on a named node
// that is deleted, are given up. `foreign` names the volumes whose paths on this machine had files from
// elsewhere.
rt::Task<Result<Missing>> mark_missing(const Run& run, Manifest manifest, std::string node,
                                       std::vector<std::string> foreign = {});

std::vector<Entry> read_pending_images(const Run& run);
// Tries each of them once, and returns those that remain, with their errors.
rt::Task<std::vector<Entry>> continue_images(const Run& run);

}  // namespace mk::backup
