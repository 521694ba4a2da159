#pragma once

#include "destination/run.h"
#include "mk/volumes/decision.h"

namespace mk::backup {

// Carries out a step, and notes what it has learned in the step's item. `volume` is the object on which the
// step was decided, so its write fails with kConflict if the volume has changed since.
rt::Task<Result<void>> perform_step(const Run& run, volumes::Operation& operation, volumes::Step step,
                                    api::Object volume);

// Annotation of a Namespace that a restore or an undelete has created (restoring/new_namespace.h).
inline constexpr char kAwaitsObjects[] = "mk.io/restoring-backup";

// The directory with the temporary repositories of this server's moves.
std::string moves_directory(const instance::Options& options);
// A destination for the node jobs that read no backup.
Destination move_destination(const Run& run, const std::string& operation_uid = "none");

// An item as a job takes and shows it, and the reverse.
Entry entry_of(const volumes::Item& item);
volumes::Item item_of(const Entry& entry, volumes::HoldMode mode);

}  // namespace mk::backup
