#pragma once

#include <map>

#include "mk/base/result.h"

namespace mk::podnetwork {

// The TCP ports that listen in the network namespace of `process`. The value tells whether other pods can
// reach the port, which a listener on the loopback interface does not allow. The call blocks, and fails on a
// kernel without CONFIG_INET_DIAG.
Result<std::map<int, bool>> listening_ports(int process);

}  // namespace mk::podnetwork
