#include "other_addresses.h"

#include <algorithm>
#include <vector>

#include "mk/base/ip_set.h"
#include "mk/base/strings.h"
#include "mk/netlink/devices.h"

namespace mk::node {

std::string other_addresses(const WorkerOptions& worker) {
  constexpr std::size_t kAddressesMax = 32;
  const IpSet pods(worker.cluster.cluster_cidr), services(worker.cluster.service_cidr);
  std::vector<std::string> out;
  for (const netlink::Device& device : netlink::network_devices())
    for (const auto& [range, label] : device.addresses)
      if (const IpAddress& address = range.address;
          address.names_one_machine() && !pods.contains(address) && !services.contains(address) &&
          of_family(pods.ranges(), address.family()) != nullptr && !label.starts_with("lo:mk") &&
          address.str() != worker.options.virtual_ip &&
          std::ranges::count(worker.node_ips, address.str()) == 0 && out.size() < kAddressesMax)
        out.push_back(address.str());
  return join(out, ",");
}

}  // namespace mk::node
