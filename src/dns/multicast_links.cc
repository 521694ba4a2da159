#include "multicast_links.h"

#include <arpa/inet.h>
#include <net/if.h>
#include <netinet/in.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "mk/base/sys.h"

namespace mk::dns {
namespace {

template <class Value>
bool set_socket_option(const UniqueFd& socket, int level, int name, const Value& value) {
  return ::setsockopt(socket.get(), level, name, &value, sizeof value) == 0;
}

Error socket_error(const MulticastLink& link, IpFamily family) {
  return Error(Reason::kInternalError, std::string("cannot use UDP port 5353 of ") + link.name + " for " +
                                           words_of(family).name + ": " + std::strerror(errno));
}

template <class Address>
Address copy_of(const SocketAddress& from) {
  Address out{};
  std::memcpy(&out, &from.storage, sizeof out);
  return out;
}

template <class Address>
SocketAddress socket_address_of(const Address& from) {
  SocketAddress out;
  std::memcpy(&out.storage, &from, sizeof from);
  out.size = sizeof from;
  return out;
}

}  // namespace

bool MulticastLink::reaches(const IpAddress& address) const {
  return std::ranges::any_of(ranges, [&address](const IpRange& each) { return each.contains(address); });
}

std::vector<MulticastLink> multicast_links(const std::vector<netlink::Device>& devices,
                                           const std::vector<IpRange>& pod_ranges) {
  constexpr unsigned kNeeded = IFF_UP | IFF_RUNNING | IFF_MULTICAST,
                     kExcluded = IFF_LOOPBACK | IFF_POINTOPOINT;
  const MulticastLink pods{"", 0, pod_ranges};
  std::vector<MulticastLink> out;
  for (const netlink::Device& device : devices) {
    MulticastLink link{device.name, device.index, {}};
    for (const netlink::DeviceAddress& each : device.addresses) link.ranges.push_back(each.range);
    if ((device.flags & (kNeeded | kExcluded)) == kNeeded &&
        std::ranges::any_of(link.ranges,
                            [](const IpRange& each) { return each.address.names_one_machine(); }) &&
        std::ranges::none_of(link.ranges,
                             [&pods](const IpRange& each) { return pods.reaches(each.address); }))
      out.push_back(std::move(link));
  }
  return out;
}

SocketAddress SocketAddress::of_group(IpFamily family, int link_index) {
  if (family == IpFamily::kV4) {
    sockaddr_in group{};
    group.sin_family = AF_INET;
    group.sin_port = htons(kMulticastDnsPort);
    sys::inet_pton(AF_INET, "224.0.0.251", &group.sin_addr);
    return socket_address_of(group);
  }
  sockaddr_in6 group{};
  group.sin6_family = AF_INET6;
  group.sin6_port = htons(kMulticastDnsPort);
  group.sin6_scope_id = static_cast<std::uint32_t>(link_index);
  sys::inet_pton(AF_INET6, "ff02::fb", &group.sin6_addr);
  return socket_address_of(group);
}

std::optional<IpAddress> SocketAddress::address() const {
  const auto from_bytes = [](const auto& bytes) {
    return IpAddress::from_bytes({reinterpret_cast<const char*>(&bytes), sizeof bytes});
  };
  if (storage.ss_family == AF_INET) return from_bytes(copy_of<sockaddr_in>(*this).sin_addr);
  return storage.ss_family == AF_INET6 ? from_bytes(copy_of<sockaddr_in6>(*this).sin6_addr) : std::nullopt;
}

int SocketAddress::port() const {
  return ntohs(storage.ss_family == AF_INET ? copy_of<sockaddr_in>(*this).sin_port
                                            : copy_of<sockaddr_in6>(*this).sin6_port);
}

// Receivers may discard a packet whose hop limit is not 255 (RFC 6762, section 11).
Result<UniqueFd> open_query_socket(const MulticastLink& link, IpFamily family) {
  constexpr int kHops = 255;
  UniqueFd out(::socket(words_of(family).number, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  ip_mreqn device{};
  device.imr_ifindex = link.index;
  const bool is_ready = out && (family == IpFamily::kV4
                                    ? set_socket_option(out, IPPROTO_IP, IP_MULTICAST_IF, device) &&
                                          set_socket_option(out, IPPROTO_IP, IP_MULTICAST_TTL, kHops) &&
                                          set_socket_option(out, IPPROTO_IP, IP_TTL, kHops)
                                    : set_socket_option(out, IPPROTO_IPV6, IPV6_MULTICAST_IF, link.index) &&
                                          set_socket_option(out, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, kHops) &&
                                          set_socket_option(out, IPPROTO_IPV6, IPV6_UNICAST_HOPS, kHops));
  if (!is_ready) return socket_error(link, family);
  return out;
}

Result<UniqueFd> open_responder_socket(const MulticastLink& link, IpFamily family) {
  MK_ASSIGN(UniqueFd out, open_query_socket(link, family));
  const SocketAddress group = SocketAddress::of_group(family, link.index);
  ip_mreqn v4{};
  v4.imr_multiaddr = copy_of<sockaddr_in>(group).sin_addr;
  v4.imr_ifindex = link.index;
  const ipv6_mreq v6{copy_of<sockaddr_in6>(group).sin6_addr, static_cast<unsigned>(link.index)};
  const bool is_ready = set_socket_option(out, SOL_SOCKET, SO_REUSEADDR, 1) &&
                        set_socket_option(out, SOL_SOCKET, SO_REUSEPORT, 1) &&
                        ::setsockopt(out.get(), SOL_SOCKET, SO_BINDTODEVICE, link.name.data(),
                                     static_cast<socklen_t>(link.name.size())) == 0 &&
                        ::bind(out.get(), group.raw(), group.size) == 0 &&
                        (family == IpFamily::kV4 ? set_socket_option(out, IPPROTO_IP, IP_ADD_MEMBERSHIP, v4)
                                                 : set_socket_option(out, IPPROTO_IPV6, IPV6_JOIN_GROUP, v6));
  if (!is_ready) return socket_error(link, family);
  return out;
}

}  // namespace mk::dns
