#pragma once

#include <string>
#include <vector>

#include "mk/netlink/conntrack.h"
#include "mk/podnetwork/attachments.h"

// Ports of pods on the node's own addresses, as nat rules in two chains of ours. Blocking.
namespace mk::podnetwork {

// The chains' whole text for the family's iptables-restore. Pure. What is none of its addresses, or no port,
// is left out.
std::string host_port_rules(IpFamily family, const std::vector<HostPort>& ports);

// Does the kernel remember something of a UDP flow that the change made wrong: it goes to a pod that has lost
// the port, or to none because nobody had it? UDP has no end of connection, so it would for as long as
// packets come. Pure.
bool is_stale(const netlink::Flow& flow, const std::vector<HostPort>& before,
              const std::vector<HostPort>& after, const std::vector<IpAddress>& node);
// Makes the kernel forget those of the family.
void forget_stale_flows(IpFamily family, const std::vector<HostPort>& before,
                        const std::vector<HostPort>& after, const std::vector<IpAddress>& node);

}  // namespace mk::podnetwork
