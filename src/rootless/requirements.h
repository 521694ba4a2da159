#pragma once

#include "mk/instance/options.h"
#include "mk/preflight/preflight.h"

namespace mk::rootless {

using preflight::CheckResult;
using preflight::CheckResults;

// What this user lacks for a user namespace with subordinate IDs.
CheckResults missing_for_user_namespace();
// The same for a rootless node. The delegated cgroup is not examined, because only an attempt tells.
CheckResults missing_for_rootless_node(const instance::Options& options);

}  // namespace mk::rootless
