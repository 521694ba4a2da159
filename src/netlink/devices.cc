#include "mk/netlink/devices.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netpacket/packet.h>
#include <sys/socket.h>

#include <algorithm>
#include <bit>
#include <cstring>
#include <optional>

#include "mk/base/c_string.h"

namespace mk::netlink {

namespace {

template <class T>
std::string_view bytes_in(const T& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

std::optional<IpAddress> address_in(const sockaddr* from) {
  if (from == nullptr) return std::nullopt;
  if (from->sa_family == AF_INET)
    return IpAddress::from_bytes(bytes_in(reinterpret_cast<const sockaddr_in*>(from)->sin_addr));
  if (from->sa_family == AF_INET6)
    return IpAddress::from_bytes(bytes_in(reinterpret_cast<const sockaddr_in6*>(from)->sin6_addr));
  return std::nullopt;
}

int ones_in(std::string_view mask) {
  int out = 0;
  for (const char byte : mask) out += std::popcount(static_cast<unsigned char>(byte));
  return out;
}

}  // namespace

// The kernel lists the devices themselves first.
std::vector<Device> network_devices() {
  std::vector<Device> out;
  ifaddrs* all = nullptr;
  if (::getifaddrs(&all) != 0) return out;
  for (const ifaddrs* item = all; item != nullptr; item = item->ifa_next) {
    const std::string name(item->ifa_name, std::strcspn(item->ifa_name, ":"));  // "eth0:1": a label of eth0's
    if (name.starts_with(kPodLinkPrefix) && name.find('-') == std::string::npos) continue;
    // WireGuard, tun and PPP devices have no hardware address.
    if (item->ifa_addr == nullptr) {
      out.push_back({name, static_cast<int>(::if_nametoindex(c_string(name))), item->ifa_flags, "", {}});
      continue;
    }
    if (item->ifa_addr->sa_family == AF_PACKET) {
      const auto* link = reinterpret_cast<const sockaddr_ll*>(item->ifa_addr);
      const std::size_t size = std::min<std::size_t>(link->sll_halen, sizeof link->sll_addr);
      out.push_back({name,
                     link->sll_ifindex,
                     item->ifa_flags,
                     std::string(bytes_in(link->sll_addr).substr(0, size)),
                     {}});
      continue;
    }
    const auto address = address_in(item->ifa_addr), mask = address_in(item->ifa_netmask);
    const auto device =
        std::find_if(out.begin(), out.end(), [&name](const Device& each) { return each.name == name; });
    if (address && mask && device != out.end())
      device->addresses.push_back({{*address, ones_in(mask->bytes())}, item->ifa_name});
  }
  ::freeifaddrs(all);
  return out;
}

std::string device_of(const IpAddress& address) {
  for (const Device& device : network_devices())
    for (const auto& each : device.addresses)
      if (each.range.address == address) return device.name;
  return "";
}

}  // namespace mk::netlink
