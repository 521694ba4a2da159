#pragma once

#include <optional>
#include <string>
#include <vector>

#include "destination/run.h"
#include "mk/volumes/plan.h"

// Reads and writes the VolumeOperations in the API.
namespace mk::backup {

using volumes::Operation;

rt::Task<Result<std::optional<Operation>>> find_operation(const Run& run, std::string name, std::string uid);
// Those that have not ended, the oldest first.
rt::Task<Result<std::vector<Operation>>> unfinished_operations(const Run& run);

volumes::OperationStatus first_status(const Run& run, volumes::Plan plan);
rt::Task<Result<Operation>> create_operation(const Run& run, volumes::OperationSpec spec,
                                             volumes::OperationStatus status);
// kConflict: the operation is no longer as `seen`. It has a finalizer from its first status until its last.
rt::Task<Result<void>> save_status(const Run& run, Operation seen, volumes::OperationStatus status,
                                   std::string progress = "");

// Deletes the operations of mk's commands that never got their plan, and the oldest of those that have ended.
// It requires the turn.
rt::Task<Result<void>> collect_operations(const Run& run);

}  // namespace mk::backup
