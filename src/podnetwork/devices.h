#pragma once

#include <string>
#include <vector>

#include "mk/firewall/interfaces.h"
#include "mk/podnetwork/netlink.h"

// The pod network's devices on this node: their names, and the kernel's settings for them.
namespace mk::podnetwork {

using firewall::kBridge;
using firewall::kVxlan;
using firewall::kWireGuardDevice;

// The host's end of every link has this address. udev would replace a random one after a pod has learned it.
inline constexpr const char* kLinkMac = "02:6d:6b:00:00:01";

// A setting of the host, which `mk cleanup` restores: "net/ipv4/ip_forward". A failure is told if it is
// `needed`.
void set_sysctl(const std::string& name, const char* value, bool needed);
// Does nothing to a machine that forwards already.
void start_forwarding(IpFamily family);
// The settings of mk's own pod network. `tell` of those that cannot be set and are needed.
void set_sysctls(bool tell);
// Brings up a device that leads to other nodes; its index. The first address of each range of this node's
// pods is the source of what this host itself sends to those of others.
Result<int> start_tunnel(Netlink& netlink, const char* name, const std::vector<IpRange>& pods);
// Brings up the host's end of a pod's link, with the node's address in each range of its pods.
Result<void> start_pod_link(Netlink& netlink, const LinkInfo& link, const std::vector<IpRange>& pods);
// Creates or repairs the pair of kNodeLink and kGateLink. Returns the index of the first. With CNI plugins,
// `pods` is empty.
Result<int> put_node_link(Netlink& netlink, const std::vector<IpRange>& pods, bool ipv6);
// In a pod's namespace. Of IPv6 it has the addresses that it gets here, and no others. No pod is a router for
// others. And the gateway leads some packets back to the link that they came from: it would tell the pod a
// shorter way, which there is not.
void keep_to_gateway();

}  // namespace mk::podnetwork
