#pragma once

#include "mk/base/result.h"
#include "mk/instance/options.h"

namespace mk::node {

// Does for a container that has just started what an init system does for a machine, so that a node can run
// pods there. The caller has one thread, and no node runs in the container yet. Fails without privileges.
Result<void> prepare_container(const instance::Options& options);

}  // namespace mk::node
