#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "mk/base/ip.h"
#include "mk/base/result.h"
#include "mk/host/fs.h"
#include "mk/netlink/netlink.h"

namespace mk::podnetwork {

struct LinkInfo {
  int index = 0;
  int mtu = 0;
  std::string mac;  // "aa:bb:..."
  std::string name = {};
  int master = 0;  // the index of its bridge
  bool is_up = false, is_bridge = false;
};
struct RouteInfo {
  IpRange destination;
  int device = 0, protocol = 0;  // who made it
};
// An entry of the neighbour table, or (family bridge) of a VXLAN's forwarding table.
struct NeighborInfo {
  std::string mac;
  IpAddress address;
};

std::string mac_bytes(const std::string& mac);  // of "aa:bb:..."

// An empty network namespace, which lasts while its descriptor is open.
struct NetworkNamespace {
  static Result<NetworkNamespace> create();
  std::string path() const { return "/proc/thread-self/fd/" + std::to_string(descriptor.get()); }

  UniqueFd descriptor;
};

// Runs `work` on this thread in another network namespace.
Result<void> in_network_namespace(const std::string& namespace_path, const std::function<void()>& work);

// What the pod network needs of `ip` and `bridge`, blocking. Bound to the network namespace it was opened in.
// "Exists already" and "is not there" are no errors.
class Netlink : netlink::NetlinkSocket {
 public:
  static Result<Netlink> open();
  // In the namespace of another process, where `there` runs too; the thread itself stays where it is.
  static Result<Netlink> open_in(const std::string& namespace_path, const std::function<void()>& there = {});

  std::optional<LinkInfo> link(const std::string& name);
  std::vector<LinkInfo> links();
  Result<void> put_wireguard(const std::string& name, int mtu);  // one that is there gets the MTU
  struct Vxlan {
    std::string name, mac, device;
    IpAddress local;
    int vni = 1, port = 8472, mtu = 1450;
  };
  Result<void> add_vxlan(const Vxlan& vxlan);
  struct Veth {
    std::string name, peer;
    int peer_namespace = -1;  // a descriptor; -1: this namespace
    int mtu = 1500;
    std::string mac = {}, peer_mac = {};  // "": a random one
  };
  Result<void> add_veth(const Veth& veth);
  Result<void> set_up(int index, bool is_up = true);
  Result<void> set_no_arp(int index);  // the device sends each frame to its own hardware address
  Result<void> set_name_and_mac(int index, const std::string& name,
                                const std::string& mac);  // while it is down
  Result<void> delete_link(const std::string& name);
  // In use at once, without a look whether somebody else has it. `apart`: there is no route to its range.
  Result<void> add_address(int index, const IpRange& address, bool apart = false);
  // The device has these addresses afterwards, and no others but link-local ones. Of the thread's namespace.
  Result<void> set_addresses(int index, const std::vector<IpRange>& addresses);
  // `metric`: of several routes to the same range the one with the least is used.
  Result<void> put_route(const IpRange& destination, const std::optional<IpAddress>& via, int index,
                         int metric = 0);
  // Through a neighbour on the same network, marked as ours: the device is not, and keeps it when we go. An
  // error: there is no such neighbour.
  Result<void> put_neighbor_route(const IpRange& destination, const IpAddress& via, int index);
  // The kernel adds this route for a new IPv6 address too, but only some time later.
  Result<void> put_local_route(const IpAddress& address, int index);
  // Packets from `source` go through `via`, whatever the main table says.
  Result<void> put_source_route(const IpAddress& source, const IpAddress& via, int index);
  // This machine's own lookups for a packet with that mark find this device, whatever the main table says.
  Result<void> put_marked_route(IpFamily family, std::uint32_t mark, std::uint32_t mask, int index);
  void delete_marked_route(IpFamily family, std::uint32_t mark,
                           std::uint32_t mask);  // if the kernel can have one
  // A packet that the device should send, and that has entered at one of these cards, enters there again.
  Result<void> set_card_returns(int index, IpFamily family, const std::map<std::string, int>& cards);
  Result<void> delete_route(const IpRange& destination, int index, int metric = 0);
  Result<void> put_neighbor(int index, const IpAddress& address, const std::string& mac);
  Result<void> delete_neighbor(int index, const IpAddress& address);
  Result<void> put_forward(int index, const std::string& mac,
                           const IpAddress& host);  // frames for mac go to host
  Result<void> delete_forward(int index, const std::string& mac, const IpAddress& host);
  std::vector<RouteInfo> all_routes(IpFamily family);
  std::vector<RouteInfo> routes(IpFamily family, int index);
  std::vector<RouteInfo> neighbor_routes(IpFamily family);  // on any device
  std::vector<NeighborInfo> neighbors(IpFamily family, int index);
  std::vector<NeighborInfo> forwards(int index);

 private:
  using Message = netlink::NetlinkMessage;
  explicit Netlink(netlink::NetlinkSocket socket) : NetlinkSocket(std::move(socket)) {}
  Result<void> add_route(const IpRange& destination, const std::optional<IpAddress>& via, int index,
                         int protocol, bool onlink, int metric = 0, int table = 0);
  Result<void> set_flag(int index, unsigned flag, bool is_set);
  Result<void> add_link(Message& message, const std::string& kind, const std::string& name, int harmless = 0);
  Result<void> neighbor(int type, int flags, int index, int family, const IpAddress& address,
                        const std::string& mac, const std::string& what);
  std::vector<NeighborInfo> dump_neighbors(int index, int family);
};

}  // namespace mk::podnetwork
