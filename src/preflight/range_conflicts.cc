#include "mk/preflight/preflight.h"

#include <fmt/format.h>
#include <net/if.h>

#include "mk/firewall/interfaces.h"

namespace mk::preflight {

std::vector<RangeConflict> find_range_conflicts(const std::string& flag, const std::vector<IpRange>& ranges,
                                                const std::vector<netlink::Device>& devices,
                                                const std::string& node_address) {
  std::vector<RangeConflict> out;
  for (const netlink::Device& device : devices) {
    if ((device.flags & (IFF_UP | IFF_LOOPBACK)) != IFF_UP || firewall::is_own_interface(device.name))
      continue;
    for (const netlink::DeviceAddress& each : device.addresses) {
      const IpRange& own = each.range;
      const IpRange* range = of_family(ranges, own.family());
      const bool is_single = own.prefix == words_of(own.family()).bits;
      if (range == nullptr || !range->overlaps(own) || (is_single && own.address.str() != node_address))
        continue;
      out.push_back(
          {fmt::format("{} {} overlaps the network of {} ({})", flag, range->str(), device.name, own.str()),
           range->contains(own.address)});
    }
  }
  return out;
}

}  // namespace mk::preflight
