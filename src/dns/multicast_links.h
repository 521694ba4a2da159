#pragma once

#include <sys/socket.h>

#include <optional>
#include <string>
#include <vector>

#include "mk/base/ip.h"
#include "mk/base/result.h"
#include "mk/base/unique_fd.h"
#include "mk/netlink/devices.h"

// The links on which multicast DNS works, and their sockets.
namespace mk::dns {

inline constexpr int kMulticastDnsPort = 5353;
inline constexpr std::size_t kMulticastPacketMax = 9000;

struct MulticastLink {
  std::string name;
  int index = 0;
  std::vector<IpRange> ranges;  // this machine's addresses, with their networks

  bool reaches(const IpAddress& address) const;
  bool has(IpFamily family) const { return of_family(ranges, family) != nullptr; }
};

// Leaves out tunnels, and the devices of pods: those without a routable address, or with one of `pod_ranges`.
std::vector<MulticastLink> multicast_links(const std::vector<netlink::Device>& devices,
                                           const std::vector<IpRange>& pod_ranges);

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t size = sizeof storage;

  static SocketAddress of_group(IpFamily family, int link_index);
  sockaddr* raw() { return reinterpret_cast<sockaddr*>(&storage); }
  const sockaddr* raw() const { return reinterpret_cast<const sockaddr*>(&storage); }
  std::optional<IpAddress> address() const;
  int port() const;
};

// The socket sends its multicast packets on that link, and does not block.
Result<UniqueFd> open_query_socket(const MulticastLink& link, IpFamily family);
// It also receives the link's multicast DNS. It is bound to the group's address, so it takes no unicast
// packet away from another responder of this machine.
Result<UniqueFd> open_responder_socket(const MulticastLink& link, IpFamily family);

}  // namespace mk::dns
