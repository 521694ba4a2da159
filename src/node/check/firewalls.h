#pragma once

#include "check/finding.h"
#include "mk/base/ip.h"

namespace mk::node {

// Whether the firewall of another program denies the traffic of pods by default. Blocking.
Findings check_host_firewall(IpFamily family);

}  // namespace mk::node
