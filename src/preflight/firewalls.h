#pragma once

#include "mk/base/ip.h"
#include "mk/preflight/preflight.h"

namespace mk::preflight {

// Whether the firewall of another program denies the traffic of pods by default. Blocking.
CheckResults check_host_firewall(IpFamily family);

}  // namespace mk::preflight
