#pragma once

#include <string>

#include "mk/base/ip.h"
#include "mk/preflight/preflight.h"

namespace mk::preflight {

// Whether the firewall of another program denies the traffic of pods, and whether it can judge published
// ports.
CheckResults check_host_firewall(IpFamily family);

// What would be cut off if this release took over the rules that an earlier one has left in force. The result
// is empty only if there are no such rules.
CheckResults check_closing_ports(const std::string& data_dir);

}  // namespace mk::preflight
