#pragma once

#include <string>

#include "destination/run.h"

// A Namespace that a restore or an undelete has created is marked with kAwaitsObjects. A restore may fill it
// without consent, so the mark must end when the namespace is in use.
namespace mk::backup {

rt::Task<Result<bool>> has_workloads(const Run& run, std::string ns);
rt::Task<Result<void>> unmark_namespace(const Run& run, std::string ns);
// Removes the mark from each Namespace that has a workload.
rt::Task<Result<void>> unmark_used_namespaces(const Run& run);

}  // namespace mk::backup
