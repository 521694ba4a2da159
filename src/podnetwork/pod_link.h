#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "routed_network.h"

// The veth pair between a pod's network namespace and the node, which routes the pod's addresses to it.
// Blocking.
namespace mk::podnetwork {

std::string pod_link_name(const std::string& sandbox_id);

// `addresses` are in the order of the plan's ranges.
Result<void> connect_pod(const RoutedNetwork::Plan& plan, const std::vector<IpAddress>& addresses,
                         const std::string& sandbox_id, const std::string& namespace_path);
// A second interface may bring a default route, and leads to clients of host ports. Services and the answers
// from the pod's own addresses must still go through eth0.
Result<void> keep_routes_on_eth0(const RoutedNetwork::Lease& lease, const std::string& namespace_path);
Result<void> disconnect_pod(Netlink& netlink, const std::string& sandbox_id);
bool has_lost_link(const std::string& sandbox_id);  // false if the kernel cannot be asked

// Routes the links that another program has set down, or whose routes it has removed. A link on the bridge of
// an earlier release stays there, because the kernel ends masqueraded connections whose device changes. The
// bridge goes with its last link. True if something was repaired.
Result<bool> repair_pod_links(Netlink& netlink, const RoutedNetwork::Plan& plan, const Ipam::Leases& leases);

}  // namespace mk::podnetwork
