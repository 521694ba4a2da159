#include "mk/podnetwork/netlink.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/fib_rules.h>
#include <linux/if_link.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <linux/veth.h>
#include <net/if.h>
#include <sched.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstdio>
#include <memory>

#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/netlink/devices.h"

namespace mk::podnetwork {
namespace {

constexpr int kOwnProtocol = 109;  // no routing daemon's (/etc/iproute2/rt_protos)
constexpr int kMarkedTable = 243;  // also the priority of its rule, which precedes those of VPNs

std::string mac_text(std::string_view bytes) {
  std::string out;
  for (const unsigned char byte : bytes) {
    char part[4];
    std::snprintf(part, sizeof part, "%s%02x", out.empty() ? "" : ":", byte);
    out += part;
  }
  return out;
}

std::optional<IpAddress> read_address(const rtattr* attribute) {
  return IpAddress::from_bytes(netlink::payload_of(attribute));
}

LinkInfo read_link_info(const std::string& answer) {
  LinkInfo out;
  const auto* header = netlink::walk_answer<ifinfomsg>(answer, [&](const rtattr* attribute) {
    const std::string_view payload = netlink::payload_of(attribute);
    if (attribute->rta_type == IFLA_MTU) out.mtu = netlink::number_of<int>(attribute);
    if (attribute->rta_type == IFLA_MASTER) out.master = netlink::number_of<int>(attribute);
    if (attribute->rta_type == IFLA_ADDRESS) out.mac = mac_text(payload);
    if (attribute->rta_type == IFLA_IFNAME) out.name = payload.substr(0, payload.find('\0'));
    if (attribute->rta_type != IFLA_LINKINFO) return;
    netlink::walk_nested(attribute, [&out](const rtattr* info) {
      out.is_bridge |= info->rta_type == IFLA_INFO_KIND && netlink::payload_of(info).starts_with("bridge");
    });
  });
  out.index = header->ifi_index;
  out.is_up = (header->ifi_flags & IFF_UP) != 0;
  return out;
}

netlink::NetlinkMessage address_message(int type, int flags, int index, const IpRange& address) {
  netlink::NetlinkMessage message(type, flags);
  ifaddrmsg body{};
  body.ifa_family = static_cast<std::uint8_t>(words_of(address.family()).number);
  body.ifa_prefixlen = static_cast<std::uint8_t>(address.prefix);
  body.ifa_index = static_cast<unsigned>(index);
  message.body(body).address(IFA_LOCAL, address.address).address(IFA_ADDRESS, address.address);
  return message;
}

netlink::NetlinkMessage mark_rule(int type, int flags, IpFamily family, std::uint32_t mark,
                                  std::uint32_t mask) {
  netlink::NetlinkMessage message(type, flags);
  fib_rule_hdr body{};
  body.family = static_cast<std::uint8_t>(words_of(family).number);
  body.table = kMarkedTable;
  body.action = FR_ACT_TO_TBL;
  message.body(body).number(FRA_PRIORITY, kMarkedTable).text(FRA_IIFNAME, "lo");
  message.number(FRA_FWMARK, mark).number(FRA_FWMASK, mask);
  return message;
}

}  // namespace

std::string mac_bytes(const std::string& mac) {
  std::string out;
  for (const auto part : split(mac, ':'))
    out.push_back(static_cast<char>(std::strtol(std::string(part).c_str(), nullptr, 16)));
  return out;
}

Result<Netlink> Netlink::open() {
  MK_ASSIGN(netlink::NetlinkSocket socket, NetlinkSocket::open());
  return Netlink(std::move(socket));
}

Result<NetworkNamespace> NetworkNamespace::create() {
  const UniqueFd own(sys::open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC));
  if (!own || ::unshare(CLONE_NEWNET) != 0) return sys_error("create", "a network namespace");
  NetworkNamespace out{UniqueFd(sys::open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC))};
  MK_INVARIANT(::setns(own.get(), CLONE_NEWNET) == 0);
  return out;
}

Result<void> in_network_namespace(const std::string& namespace_path, const std::function<void()>& work) {
  const UniqueFd own(sys::open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC));
  const UniqueFd target(sys::open(namespace_path, O_RDONLY | O_CLOEXEC));
  if (!own || !target || ::setns(target.get(), CLONE_NEWNET) != 0) return sys_error("enter", namespace_path);
  // A thread in the wrong network must not go on, so it returns after an exception too.
  const auto leave = [](const UniqueFd* space) { MK_INVARIANT(::setns(space->get(), CLONE_NEWNET) == 0); };
  const std::unique_ptr<const UniqueFd, decltype(leave)> guard(&own, leave);
  work();
  return ok();
}

Result<Netlink> Netlink::open_in(const std::string& namespace_path, const std::function<void()>& there) {
  std::optional<Result<Netlink>> out;
  MK_TRY(in_network_namespace(namespace_path, [&] {
    out.emplace(open());
    if (there) there();
  }));
  return std::move(*out);
}

Result<void> Netlink::add_link(Message& message, const std::string& kind, const std::string& name,
                               int harmless) {
  const int code = transact(message);
  if (code == 0 || code == harmless) return ok();
  if (code == EOPNOTSUPP)
    return Error(Reason::kNotFound,
                 "this kernel has no " + kind +
                     " interfaces, which the pod network needs: install the package with this "
                     "kernel's modules (modprobe " +
                     kind + " must work" +
                     (kind == "wireguard" ? "; Linux has it since 5.6, OpenWrt in kmod-wireguard)"
                      : kind == "vxlan"   ? "), or use --flannel-backend host-gw on all nodes"
                                          : ")"));
  return Error(Reason::kInternalError, "add " + kind + " " + name + ": " + std::strerror(code));
}

std::optional<LinkInfo> Netlink::link(const std::string& name) {
  Message message(RTM_GETLINK, 0);
  message.body(ifinfomsg{}).text(IFLA_IFNAME, name);
  std::vector<std::string> answers;
  if (transact(message, &answers) != 0 || answers.empty()) return std::nullopt;
  return read_link_info(answers[0]);
}

std::vector<LinkInfo> Netlink::links() {
  Message message(RTM_GETLINK, NLM_F_DUMP);
  message.body(ifinfomsg{}).number<std::uint32_t>(IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
  std::vector<std::string> answers;
  std::vector<LinkInfo> out;
  if (transact(message, &answers) != 0) return out;
  for (const auto& answer : answers) out.push_back(read_link_info(answer));
  return out;
}

Result<void> Netlink::put_wireguard(const std::string& name, int mtu) {
  Message message(RTM_NEWLINK, NLM_F_CREATE);
  message.body(ifinfomsg{}).text(IFLA_IFNAME, name).number(IFLA_MTU, mtu);
  const auto info = message.begin(IFLA_LINKINFO);
  message.text(IFLA_INFO_KIND, "wireguard");
  message.end(info);
  return add_link(message, "wireguard", name, EEXIST);
}

Result<void> Netlink::add_vxlan(const Vxlan& vxlan) {
  const auto device = link(vxlan.device);
  if (!device) return Error(Reason::kNotFound, "no interface " + vxlan.device);
  Message message(RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL);
  const std::string mac = mac_bytes(vxlan.mac);
  message.body(ifinfomsg{})
      .text(IFLA_IFNAME, vxlan.name)
      .number(IFLA_MTU, vxlan.mtu)
      .bytes(IFLA_ADDRESS, mac);
  const auto info = message.begin(IFLA_LINKINFO);
  message.text(IFLA_INFO_KIND, "vxlan");
  const auto data = message.begin(IFLA_INFO_DATA);
  message.number(IFLA_VXLAN_ID, vxlan.vni)
      .address(vxlan.local.is_v4() ? IFLA_VXLAN_LOCAL : IFLA_VXLAN_LOCAL6, vxlan.local)
      .number(IFLA_VXLAN_LINK, device->index);
  message.number(IFLA_VXLAN_PORT, htons(static_cast<std::uint16_t>(vxlan.port)))
      .number<std::uint8_t>(IFLA_VXLAN_LEARNING, 0);
  message.end(data);
  message.end(info);
  MK_TRY(add_link(message, "vxlan", vxlan.name, EEXIST));
  Message resize(RTM_NEWLINK, 0);  // the device may be of an earlier start
  resize.body(ifinfomsg{}).text(IFLA_IFNAME, vxlan.name).number(IFLA_MTU, vxlan.mtu);
  const auto present = link(vxlan.name);
  // The kernel refuses more than the underlying device carries, and limits a new VXLAN to that itself.
  const int most = device->mtu - (vxlan.local.is_v4() ? 50 : 70);
  if (!present || present->mtu == vxlan.mtu || vxlan.mtu > most) return ok();
  return perform(resize, "set the MTU of " + vxlan.name);
}

Result<void> Netlink::add_veth(const Veth& veth) {
  Message message(RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL);
  const auto describe = [&](const std::string& name, const std::string& mac) {
    message.body(ifinfomsg{}).text(IFLA_IFNAME, name).number(IFLA_MTU, veth.mtu);
    if (!mac.empty()) message.bytes(IFLA_ADDRESS, mac_bytes(mac));
  };
  describe(veth.name, veth.mac);
  const auto info = message.begin(IFLA_LINKINFO);
  message.text(IFLA_INFO_KIND, "veth");
  const auto data = message.begin(IFLA_INFO_DATA);
  const auto other = message.begin(VETH_INFO_PEER);
  describe(veth.peer, veth.peer_mac);
  if (veth.peer_namespace >= 0) message.number(IFLA_NET_NS_FD, veth.peer_namespace);
  message.end(other);
  message.end(data);
  message.end(info);
  return add_link(message, "veth", veth.name);
}

Result<void> Netlink::set_name_and_mac(int index, const std::string& name, const std::string& mac) {
  Message message(RTM_NEWLINK, 0);
  ifinfomsg link{};
  link.ifi_index = index;
  message.body(link).text(IFLA_IFNAME, name).bytes(IFLA_ADDRESS, mac_bytes(mac));
  return perform(message, "set the name and the address of " + name);
}

Result<void> Netlink::set_flag(int index, unsigned flag, bool is_set) {
  Message message(RTM_NEWLINK, 0);
  ifinfomsg body{};
  body.ifi_index = index;
  body.ifi_change = flag;
  body.ifi_flags = is_set ? flag : 0;
  message.body(body);
  return perform(message, "change the state of an interface");
}

Result<void> Netlink::set_up(int index, bool is_up) {
  return set_flag(index, IFF_UP, is_up);
}

Result<void> Netlink::set_no_arp(int index) {
  return set_flag(index, IFF_NOARP, true);
}

Result<void> Netlink::delete_link(const std::string& name) {
  const auto found = link(name);
  if (!found) return ok();
  Message message(RTM_DELLINK, 0);
  ifinfomsg body{};
  body.ifi_index = found->index;
  message.body(body);
  return perform(message, "delete " + name, ENODEV);
}

Result<void> Netlink::set_addresses(int index, const std::vector<IpRange>& addresses) {
  const IpRange link_local = *IpRange::parse("fe80::/10");
  for (const netlink::Device& device : netlink::network_devices()) {
    if (device.index != index) continue;
    for (const auto& [present, label] : device.addresses) {
      if (link_local.contains(present.address) || std::ranges::count(addresses, present) > 0) continue;
      Message message = address_message(RTM_DELADDR, 0, index, present);
      MK_TRY(perform(message, "delete address " + present.str(), EADDRNOTAVAIL));
    }
  }
  for (const IpRange& address : addresses) MK_TRY(add_address(index, address));
  return ok();
}

Result<void> Netlink::add_address(int index, const IpRange& address, bool apart) {
  Message message = address_message(RTM_NEWADDR, NLM_F_CREATE | NLM_F_EXCL, index, address);
  message.number<std::uint32_t>(IFA_FLAGS, IFA_F_NODAD | (apart ? IFA_F_NOPREFIXROUTE : 0));
  if (address.address.is_v4() && address.prefix < 31)
    message.address(IFA_BROADCAST, address.at(address.size() - 1));
  return perform(message, "add address " + address.address.str(), EEXIST);
}

Result<void> Netlink::put_route(const IpRange& destination, const std::optional<IpAddress>& via, int index,
                                int metric) {
  return add_route(destination, via, index, RTPROT_STATIC, via.has_value(), metric);
}

Result<void> Netlink::put_local_route(const IpAddress& address, int index) {
  return add_route({address, words_of(address.family()).bits}, std::nullopt, index, RTPROT_STATIC, false, 0,
                   RT_TABLE_LOCAL);
}

Result<void> Netlink::put_source_route(const IpAddress& source, const IpAddress& via, int index) {
  constexpr int kTable = 242;  // far from those that the plugins sbr and vrf choose
  MK_TRY(add_route({source.first_of(0), 0}, via, index, RTPROT_STATIC, true, 0, kTable));
  Message message(RTM_NEWRULE, NLM_F_CREATE);
  fib_rule_hdr body{};
  body.family = static_cast<std::uint8_t>(words_of(source.family()).number);
  body.src_len = static_cast<std::uint8_t>(words_of(source.family()).bits);
  body.table = kTable;
  body.action = FR_ACT_TO_TBL;
  message.body(body).address(FRA_SRC, source);
  return perform(message, "add a routing rule for " + source.str());
}

// The rule comes first, because a kernel without routing tables would put the route into its only one.
Result<void> Netlink::put_marked_route(IpFamily family, std::uint32_t mark, std::uint32_t mask, int index) {
  Message rule = mark_rule(RTM_NEWRULE, NLM_F_CREATE | NLM_F_EXCL, family, mark, mask);
  MK_TRY(perform(rule, "add a routing rule", EEXIST));
  const IpRange everywhere{IpAddress::parse(words_of(family).any).value(), 0};
  return add_route(everywhere, std::nullopt, index, RTPROT_STATIC, false, 0, kMarkedTable);
}

void Netlink::delete_marked_route(IpFamily family, std::uint32_t mark, std::uint32_t mask) {
  Message rule = mark_rule(RTM_DELRULE, 0, family, mark, mask);
  (void)transact(rule);
}

Result<void> Netlink::put_neighbor_route(const IpRange& destination, const IpAddress& via, int index) {
  return add_route(destination, via, index, kOwnProtocol, false);
}

Result<void> Netlink::add_route(const IpRange& destination, const std::optional<IpAddress>& via, int index,
                                int protocol, bool onlink, int metric, int table) {
  Message message(RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE);
  rtmsg body{};
  body.rtm_family = static_cast<std::uint8_t>(words_of(destination.family()).number);
  body.rtm_dst_len = static_cast<std::uint8_t>(destination.prefix);
  body.rtm_table = static_cast<std::uint8_t>(table == 0 ? RT_TABLE_MAIN : table);
  body.rtm_protocol = static_cast<std::uint8_t>(protocol);
  body.rtm_scope = via ? RT_SCOPE_UNIVERSE : RT_SCOPE_LINK;
  body.rtm_type = table == RT_TABLE_LOCAL ? RTN_LOCAL : RTN_UNICAST;
  if (onlink) body.rtm_flags = RTNH_F_ONLINK;
  message.body(body);
  if (destination.prefix > 0) message.address(RTA_DST, destination.at(0));
  if (via) message.address(RTA_GATEWAY, *via);
  message.number(RTA_OIF, index);
  if (metric != 0) message.number(RTA_PRIORITY, metric);
  return perform(message, "add route to " + destination.at(0).str());
}

Result<void> Netlink::delete_route(const IpRange& destination, int index, int metric) {
  Message message(RTM_DELROUTE, 0);
  rtmsg body{};
  body.rtm_family = static_cast<std::uint8_t>(words_of(destination.family()).number);
  body.rtm_dst_len = static_cast<std::uint8_t>(destination.prefix);
  body.rtm_table = RT_TABLE_MAIN;
  body.rtm_scope = RT_SCOPE_NOWHERE;
  message.body(body).address(RTA_DST, destination.at(0)).number(RTA_OIF, index);
  if (metric != 0) message.number(RTA_PRIORITY, metric);
  return perform(message, "delete route to " + destination.at(0).str(), ESRCH);
}

Result<void> Netlink::neighbor(int type, int flags, int index, int family, const IpAddress& address,
                               const std::string& mac, const std::string& what) {
  Message message(type, flags);
  ndmsg body{};
  body.ndm_family = static_cast<std::uint8_t>(family);
  body.ndm_ifindex = index;
  body.ndm_state = family == AF_BRIDGE ? NUD_PERMANENT | NUD_NOARP : NUD_PERMANENT;
  body.ndm_flags = family == AF_BRIDGE ? NTF_SELF : 0;
  message.body(body).address(NDA_DST, address);
  const std::string bytes = mac_bytes(mac);
  if (!mac.empty()) message.bytes(NDA_LLADDR, bytes);
  return perform(message, what, type == RTM_DELNEIGH ? ENOENT : 0);
}

Result<void> Netlink::put_neighbor(int index, const IpAddress& address, const std::string& mac) {
  return neighbor(RTM_NEWNEIGH, NLM_F_CREATE | NLM_F_REPLACE, index, words_of(address.family()).number,
                  address, mac, "add neighbour " + address.str());
}

Result<void> Netlink::delete_neighbor(int index, const IpAddress& address) {
  return neighbor(RTM_DELNEIGH, 0, index, words_of(address.family()).number, address, "",
                  "delete neighbour " + address.str());
}

Result<void> Netlink::put_forward(int index, const std::string& mac, const IpAddress& host) {
  return neighbor(RTM_NEWNEIGH, NLM_F_CREATE | NLM_F_REPLACE, index, AF_BRIDGE, host, mac, "forward " + mac);
}

Result<void> Netlink::delete_forward(int index, const std::string& mac, const IpAddress& host) {
  return neighbor(RTM_DELNEIGH, 0, index, AF_BRIDGE, host, mac, "stop forwarding " + mac);
}

std::vector<RouteInfo> Netlink::routes(IpFamily family, int index) {
  auto out = all_routes(family);
  std::erase_if(out, [index](const RouteInfo& route) { return route.device != index; });
  return out;
}

std::vector<RouteInfo> Netlink::neighbor_routes(IpFamily family) {
  auto out = all_routes(family);
  std::erase_if(out, [](const RouteInfo& route) { return route.protocol != kOwnProtocol; });
  return out;
}

std::vector<RouteInfo> Netlink::all_routes(IpFamily family) {
  Message message(RTM_GETROUTE, NLM_F_DUMP);
  rtmsg body{};
  body.rtm_family = static_cast<std::uint8_t>(words_of(family).number);
  message.body(body);
  std::vector<std::string> answers;
  std::vector<RouteInfo> out;
  if (transact(message, &answers) != 0) return out;
  for (const auto& answer : answers) {
    RouteInfo route;
    route.destination.address = *IpAddress::parse(words_of(family).any);
    const auto* header = netlink::walk_answer<rtmsg>(answer, [&](const rtattr* attribute) {
      if (attribute->rta_type == RTA_DST)
        route.destination.address = read_address(attribute).value_or(route.destination.address);
      if (attribute->rta_type == RTA_OIF) route.device = *static_cast<const int*>(RTA_DATA(attribute));
    });
    route.destination.prefix = header->rtm_dst_len;
    route.protocol = header->rtm_protocol;
    if (header->rtm_table == RT_TABLE_MAIN) out.push_back(route);
  }
  return out;
}

std::vector<NeighborInfo> Netlink::dump_neighbors(int index, int family) {
  Message message(RTM_GETNEIGH, NLM_F_DUMP);
  ndmsg body{};
  body.ndm_family = static_cast<std::uint8_t>(family);
  body.ndm_ifindex = index;
  message.body(body);
  std::vector<std::string> answers;
  std::vector<NeighborInfo> out;
  if (transact(message, &answers) != 0) return out;
  for (const auto& answer : answers) {
    NeighborInfo entry;
    std::optional<IpAddress> address;
    const auto* header = netlink::walk_answer<ndmsg>(answer, [&](const rtattr* attribute) {
      if (attribute->rta_type == NDA_DST) address = read_address(attribute);
      if (attribute->rta_type == NDA_LLADDR) entry.mac = mac_text(netlink::payload_of(attribute));
    });
    if (header->ndm_ifindex != index || !address || (header->ndm_state & NUD_PERMANENT) == 0) continue;
    entry.address = *address;
    out.push_back(std::move(entry));
  }
  return out;
}

std::vector<NeighborInfo> Netlink::neighbors(IpFamily family, int index) {
  return dump_neighbors(index, words_of(family).number);
}
std::vector<NeighborInfo> Netlink::forwards(int index) {
  return dump_neighbors(index, AF_BRIDGE);
}

}  // namespace mk::podnetwork
