#pragma once

#include <string>

#include "mk/base/result.h"

namespace mk::host {

// Moves all processes of the cgroup v2 `directory` into its new or existing child `child`, and enables all
// available controllers for its children. The kernel refuses the second step while a cgroup other than the
// machine's root has processes of its own.
Result<void> evacuate_cgroup(const std::string& directory, const std::string& child);

}  // namespace mk::host
