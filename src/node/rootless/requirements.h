#pragma once

#include "check/check_result.h"
#include "mk/instance/options.h"

namespace mk::node {

// What this user lacks for a user namespace with subordinate IDs.
CheckResults missing_for_user_namespace();
// The same for a rootless node. The delegated cgroup is not examined, because only an attempt tells.
CheckResults missing_for_rootless_node(const instance::Options& options);

}  // namespace mk::node
