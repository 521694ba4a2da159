#pragma once

#include <string>

#include "mk/base/result.h"

namespace mk::rootless {

// The directory of a cgroup v2 that this user may manage and that holds only this process. Unless the process
// has one already, systemd's user instance moves it into a new scope, which ends with its last process.
Result<std::string> enter_delegated_cgroup();

}  // namespace mk::rootless
