#pragma once

#include "destination/run.h"

namespace mk::backup {

// Annotation of a volume whose directory has held a destination.
inline constexpr std::string_view kHoldsBackups = "mk.io/holds-backups";

// Gives each bound `local` or hostPath volume the label kBackupNode, if its node is beyond doubt.
rt::Task<Result<void>> assign_host_directories(const Run& run);

// What the next backup should hold. An entry without an error is to be saved by its node.
rt::Task<Result<Manifest>> select_entries(const Run& run);

// After the nodes have answered: the entries with neither a snapshot nor an error had no data.
void omit_empty_entries(Manifest& manifest);
// Writes the result to the PersistentVolumes, for `mk volume list`. It only informs, so failures are ignored.
rt::Task<> annotate_volumes(const Run& run, const Manifest& manifest);
// For an external volume, with the command that restores it.
std::string why_not_in_place(const Entry& entry);

// The entry of a volume before it is saved.
Entry entry_of(const api::Object& volume);
Entry images_of(const api::Object& node);

}  // namespace mk::backup
