#include "firewall_model.h"

#include <arpa/inet.h>
#include <fmt/core.h>
#include <net/ethernet.h>
#include <netpacket/packet.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>

#include "devices.h"
#include "mk/base/ip_set.h"
#include "mk/netlink/sysctl.h"
#include "names/podnetwork.h"
#include "node_rules.h"

namespace mk::podnetwork {
namespace {

constexpr int kQuietMilliseconds = 50;

std::string two_bytes(std::size_t value) {
  return {static_cast<char>(value >> 8), static_cast<char>(value)};
}

// The first packet of a connection. Only the checksum of the IPv4 header is right.
std::string first_packet(const IpAddress& source, int source_port, const ProbedPort& to) {
  const bool is_tcp = to.protocol == "tcp";
  const char protocol = is_tcp ? char{IPPROTO_TCP} : char{IPPROTO_UDP};
  const std::string payload =
      two_bytes(static_cast<std::size_t>(source_port)) + two_bytes(static_cast<std::size_t>(to.port)) +
      (is_tcp ? std::string("\0\0\0\1\0\0\0\0\x50\x02\xff\xff\0\0\0\0", 16) : std::string("\0\x08\0\0", 4));
  const std::string addresses = std::string(source.bytes()).append(to.address.address.bytes());
  if (!source.is_v4())
    return std::string("\x60\0\0\0", 4) + two_bytes(payload.size()) + protocol + '\x40' + addresses + payload;
  std::string header = std::string("\x45\0", 2) + two_bytes(20 + payload.size()) +
                       std::string("\0\0\0\0\x40", 5) + protocol + two_bytes(0) + addresses;
  std::size_t sum = 0;
  for (std::size_t i = 0; i < header.size(); ++i)
    sum += std::size_t{static_cast<std::uint8_t>(header[i])} << (i % 2 == 0 ? 8 : 0);
  return header.replace(10, 2, two_bytes(~(sum % 0xffff))) + payload;
}

std::uint16_t ether_type(IpFamily family) {
  return htons(family == IpFamily::kV4 ? ETHERTYPE_IP : ETHERTYPE_IPV6);
}

// The real range, if the node has one yet, because forwarding rules may name it.
IpRange pod_range_among(const std::vector<netlink::Device>& devices, IpFamily family) {
  for (const netlink::Device& device : devices)
    for (const netlink::DeviceAddress& each : device.addresses)
      if (firewall::is_own_interface(device.name) && each.range.family() == family &&
          each.range.address.names_one_machine())
        return IpRange{each.range.address, words_of(family).bits - 3}.network();
  return IpRange::parse(family == IpFamily::kV4 ? "10.42.0.0/29" : "fd42::/125").value();
}

}  // namespace

Result<void> FirewallModel::build(const firewall::FirewallCopy& copy,
                                  const std::vector<netlink::Device>& devices,
                                  const std::vector<ProbedPort>& ports) {
  // With these values the edge records no change of the host's settings. Those of IPv6 may be absent.
  for (const auto& [name, value] : {std::pair(netlink::forwarding_sysctl(family_), "1"),
                                    {"net/ipv4/conf/all/rp_filter", "0"},
                                    {"net/ipv4/conf/default/rp_filter", "0"},
                                    {"net/ipv6/conf/all/accept_ra", "0"},
                                    {"net/ipv6/conf/default/accept_ra", "0"},
                                    {"net/ipv6/conf/lo/accept_ra", "0"},
                                    {"net/ipv6/conf/default/disable_ipv6", "0"}})
    (void)netlink::write_sysctl(name, value);
  MK_ASSIGN(Netlink netlink, Netlink::open());
  for (const netlink::Device& device : devices)
    if (!netlink.link(device.name) && !firewall::is_own_interface(device.name) &&
        (copy.mentions(device.name) || std::ranges::count(ports, device.name, &ProbedPort::device) > 0))
      MK_TRY(add_cable(netlink, device.name));
  std::set<std::pair<std::string, IpRange>> addresses;
  for (const ProbedPort& port : ports) {
    if (!port.is_local || !addresses.emplace(port.device, port.address).second) continue;
    MK_TRY(netlink.add_address(cables_.at(port.device).device, port.address, true));
    if (family_ == IpFamily::kV6)
      MK_TRY(netlink.put_local_route(port.address.address, cables_.at(port.device).device));
  }
  MK_TRY(copy.load());
  MK_TRY(add_edge(netlink, pod_range_among(devices, family_)));
  (void)netlink::write_sysctl("net/netfilter/nf_conntrack_checksum", "0");
  // A raw socket receives a packet only after all input chains have accepted it.
  const int raw = SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC;
  tcp_ = UniqueFd(::socket(words_of(family_).number, raw, IPPROTO_TCP));
  udp_ = UniqueFd(::socket(words_of(family_).number, raw, IPPROTO_UDP));
  sender_ = UniqueFd(::socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  return tcp_ && udp_ && sender_ ? ok() : sys_error("open", "a raw socket");
}

// The far end has another hardware address than the device sends to, so only a packet socket sees its frames.
Result<FirewallModel::Cable> FirewallModel::add_cable(Netlink& netlink, const std::string& name) {
  const std::string far_end = "mkprobe" + std::to_string(cables_.size());
  MK_TRY(netlink.add_veth({name, far_end, -1, ETHERMTU, kLinkMac}));
  const Cable cable = cables_[name] = {netlink.link(name).value_or(LinkInfo()).index,
                                       netlink.link(far_end).value_or(LinkInfo()).index};
  MK_TRY(netlink.set_no_arp(cable.device));
  MK_TRY(netlink.set_up(cable.far_end));
  MK_TRY(netlink.set_up(cable.device));
  return cable;
}

Result<void> FirewallModel::add_edge(Netlink& netlink, const IpRange& pods) {
  NodeRules rules;
  MK_TRY(rules.configure({{pods, pods, pods}}, {}));
  std::string text = "*nat\n:MK-HOSTPORTS - [0:0]\n:MK-HOSTPORTS-MASQ - [0:0]\n";
  for (const char* protocol : {"tcp", "udp"}) {
    const std::string match = fmt::format("-p {0} -m {0} --sport {1}: ", protocol, kFirstTranslatedPort);
    text += fmt::format("-A MK-HOSTPORTS {}{}\n", match, firewall::kHoldForGate);
    text += fmt::format("-A MK-HOSTPORTS {}-j DNAT --to-destination {}\n", match, pods.at(2).str());
  }
  MK_TRY(firewall::put_rules(family_, text + "COMMIT\n", firewall::Owner::kHostPorts));
  MK_ASSIGN(const Cable link, add_cable(netlink, std::string(firewall::kLinkPrefix) + "0"));
  MK_TRY(netlink.put_route(IpSet::only(pods.at(2)), std::nullopt, link.device));
  sockaddr_ll at{};
  at.sll_family = AF_PACKET;
  at.sll_protocol = ether_type(family_);
  at.sll_ifindex = link.far_end;
  pod_ = UniqueFd(::socket(AF_PACKET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!pod_ || ::bind(pod_.get(), reinterpret_cast<const sockaddr*>(&at), sizeof at) != 0)
    return sys_error("open", "a packet socket");
  return ok();
}

Result<void> FirewallModel::send(const IpAddress& source, int source_port, const ProbedPort& to) {
  const Cable cable = cables_.at(to.device);
  // A check of the reverse path passes, as for a client that is really behind this card.
  if (std::exchange(default_device_, cable.device) != cable.device) {
    MK_ASSIGN(Netlink netlink, Netlink::open());
    MK_TRY(netlink.put_route({source.first_of(0), 0}, std::nullopt, cable.device));
  }
  sockaddr_ll at{};
  at.sll_family = AF_PACKET;
  at.sll_protocol = ether_type(family_);
  at.sll_ifindex = cable.far_end;
  at.sll_halen = ETHER_ADDR_LEN;
  std::ranges::copy(mac_bytes(kLinkMac), at.sll_addr);
  const std::string packet = first_packet(source, source_port, to);
  if (::sendto(sender_.get(), packet.data(), packet.size(), 0, reinterpret_cast<const sockaddr*>(&at),
               sizeof at) < 0)
    return sys_error("send a probe to", to.device);
  receive();
  return ok();
}

void FirewallModel::wait_for_packets() {
  std::array<pollfd, 3> wanted{{{tcp_.get(), POLLIN, 0}, {udp_.get(), POLLIN, 0}, {pod_.get(), POLLIN, 0}}};
  while (::poll(wanted.data(), wanted.size(), kQuietMilliseconds) > 0) receive();
}

// A raw socket of IPv6 gets no IP header.
void FirewallModel::receive() {
  const bool is_v4 = family_ == IpFamily::kV4;
  std::array<std::uint8_t, 64> bytes{};
  for (const UniqueFd* socket : {&tcp_, &udp_, &pod_}) {
    const std::size_t header = is_v4 ? 20 : socket == &pod_ ? 40 : 0;
    const auto port_at = [&](std::size_t at) {
      return bytes.at(header + at) << 8 | bytes.at(header + at + 1);
    };
    while (::recv(socket->get(), bytes.data(), bytes.size(), 0) > 0)
      arrived_.emplace(socket == &pod_ ? bytes.at(is_v4 ? 9 : 6) == IPPROTO_TCP : socket == &tcp_, port_at(0),
                       port_at(2));
  }
}

}  // namespace mk::podnetwork
