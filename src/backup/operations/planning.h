#pragma once

#include "destination/run.h"
#include "mk/volumes/plan.h"

namespace mk::backup {

struct ChosenBackup;

// Chooses the volumes and their data, and checks that the operation can succeed. It changes nothing.
// A restore takes the `chosen` copies if they are given.
rt::Task<Result<volumes::Plan>> make_plan(const Run& run, volumes::OperationSpec spec,
                                          const ChosenBackup* chosen = nullptr);
// The note of a plan whose operation would create the namespace.
std::string new_namespace_note(const std::string& ns);

// kConflict: another operation holds the volume, and one with this spec may not take it.
rt::Task<Result<void>> check_free(const Run& run, volumes::OperationSpec spec, api::Object volume);

// Returns a directory of mk, such as a destination, that lies in the volume's on that node, or "".
rt::Task<Result<std::string>> enclosed_directory(const Run& run, api::Object volume, api::Object node);

}  // namespace mk::backup
