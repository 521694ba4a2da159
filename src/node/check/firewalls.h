#pragma once

#include "check/check_result.h"
#include "mk/base/ip.h"

namespace mk::node {

// Whether the firewall of another program denies the traffic of pods by default. Blocking.
CheckResults check_host_firewall(IpFamily family);

}  // namespace mk::node
