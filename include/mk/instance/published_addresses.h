#pragma once

#include <string>
#include <vector>

#include "mk/base/ip_set.h"
#include "mk/base/result.h"
#include "mk/netlink/devices.h"

// The setting publish-addresses, whose entries are addresses, ranges and names of interfaces. Pure.
namespace mk::instance {

Result<void> check_published_addresses(const std::vector<std::string>& entries);

struct PublishedAddresses {
  IpSet addresses = IpSet::all();  // with the loopback's
  std::vector<std::string> idle_entries =
      {};  // interfaces without an address; all, if none covers an address
};

// An interface stands for its networks, so that a new lease or a pool's address needs no change. Where
// another interface has an address in such a network, it stands only for its own addresses.
PublishedAddresses published_addresses(const std::vector<std::string>& entries,
                                       const std::vector<netlink::Device>& devices);

// The setting routed-networks, whose entries are addresses and ranges.
Result<std::vector<IpRange>> routed_networks(const std::vector<std::string>& entries);

}  // namespace mk::instance
