#pragma once

#include <string>

#include "mk/base/ip.h"

namespace mk::netlink {

// Has this kernel the family at all?
bool kernel_has(IpFamily family);

// Differs after a change of this network namespace's rules, whoever made it, by iptables' old interface
// or by nftables. Costs a few system calls where a look at the rules costs a program. A legacy table that was
// flushed and filled with as many other rules looks the same: look at the rules themselves now and then.
// Blocking.
std::string firewall_stamp();

}  // namespace mk::netlink
