#pragma once

#include <string>
#include <vector>

#include "listing.h"
#include "operation_store.h"

// Chooses a backup, and restores what a node or a site has lost. Volumes get a VolumeOperation each, and
// images are listed in a file of this server until they are restored.
namespace mk::backup {

struct ChosenBackup {
  Manifest manifest;
  std::vector<std::string> notes = {};
  std::vector<Entry> missing = {};  // asked for, but without a copy; each has its error
  bool has_only_deleted = false;  // The entries are the last copies of claims that the backup no longer had.
};
// The entries that the spec asks for, from the newest backup that has one.
rt::Task<Result<ChosenBackup>> choose_backup(const Run& run, volumes::OperationSpec spec);
// Replaces each snapshot that is not consistent by the newest earlier one that is. Blocking.
void prefer_consistent(const AllBackups& all, ChosenBackup& out);

struct Missing {
  std::vector<Entry> entries;  // the images, and the volumes that another operation holds
  std::vector<Operation> operations;
};
// Begins to restore what the backup has of a node, or of all nodes. Data that is present stays. A named node
// also gets the volumes that are withheld from it.
rt::Task<Result<Missing>> mark_missing(const Run& run, Manifest manifest, std::string node);

std::vector<Entry> read_pending_images(const Run& run);
// Tries each of them once, and returns those that remain, with their errors.
rt::Task<std::vector<Entry>> continue_images(const Run& run);

}  // namespace mk::backup
