#pragma once

#include "mk/volumes/plan.h"
#include "run.h"

namespace mk::backup {

// Chooses the volumes and their data, and checks that the operation can succeed. It changes nothing.
rt::Task<Result<volumes::Plan>> make_plan(const Run& run, volumes::OperationSpec spec);

// kConflict: another operation holds the volume, and one with this spec may not take it.
rt::Task<Result<void>> check_free(const Run& run, volumes::OperationSpec spec, api::Object volume);

// Returns a directory of mk, such as a destination, that lies in the volume's on that node, or "".
rt::Task<Result<std::string>> enclosed_directory(const Run& run, api::Object volume, api::Object node);

}  // namespace mk::backup
