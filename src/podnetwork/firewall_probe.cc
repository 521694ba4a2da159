#include "mk/podnetwork/firewall_probe.h"

#include <arpa/inet.h>
#include <net/ethernet.h>
#include <netpacket/packet.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>

#include "devices.h"
#include "mk/base/ip_set.h"
#include "mk/firewall/firewall_copy.h"
#include "mk/firewall/iptables.h"
#include "mk/netlink/sysctl.h"
#include "names/podnetwork.h"

namespace mk::podnetwork {
namespace {

using Admission = PortAdmission::Kind;

constexpr std::size_t kMentionedSourcesMax = 64;
constexpr int kFirstSourcePort = 20000, kQuietMilliseconds = 50;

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

struct Client {
  IpAddress address;
  std::optional<IpRange> stands_for;  // none: all networks that no rule names
};

// A stranger, a neighbour, and one client of each range that the rules name.
std::vector<Client> clients_of(const IpRange& own, std::vector<IpRange> ranges) {
  std::vector<Client> out{{IpAddress::parse(own.address.is_v4() ? "11.0.0.9" : "2000::9").value(), {}}};
  ranges.resize(std::min(ranges.size(), kMentionedSourcesMax));
  ranges.insert(ranges.begin(), own.network());
  for (const IpRange& range : ranges) {
    const auto is_special = [&](const IpAddress& address) {
      return address == own.address || std::ranges::any_of(ranges, [&](const IpRange& other) {
               return other.prefix > range.prefix && other.size() <= 2 && other.contains(address);
             });
    };
    std::uint64_t place = range.size() > 2 ? range.size() - 2 : range.size() - 1;
    while (place > 0 && is_special(range.at(place))) --place;
    if (range.at(place) != own.address) out.push_back({range.at(place), range});
  }
  return out;
}

// A raw socket receives a packet only after all input chains have accepted it.
class FirewallProber {
 public:
  FirewallProber(IpFamily family, const firewall::FirewallCopy& copy)
      : family_(family), copy_(copy), mentioned_(copy.mentioned_ranges(family)) {}

  // In an empty namespace.
  Result<void> run(const std::vector<netlink::Device>& devices, const std::vector<ProbedPort>& ports) {
    MK_ASSIGN(Netlink netlink, Netlink::open());
    for (const netlink::Device& device : devices)
      if (copy_.mentions(device.name) || std::ranges::count(ports, device.name, &ProbedPort::device) > 0)
        MK_TRY(add_device(netlink, device.name));
    MK_TRY(copy_.load());
    (void)netlink::write_sysctl("net/netfilter/nf_conntrack_checksum", "0");  // absent without conntrack
    const int number = words_of(family_).number;
    sender_ = UniqueFd(::socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    for (const int protocol : {IPPROTO_TCP, IPPROTO_UDP})
      receivers_[protocol == IPPROTO_TCP ? "tcp" : "udp"] =
          UniqueFd(::socket(number, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, protocol));
    if (!sender_ || !receivers_["tcp"] || !receivers_["udp"]) return sys_error("open", "a raw socket");
    for (const ProbedPort& port : ports) MK_TRY(send(netlink, port));
    std::array<pollfd, 2> wanted{
        {{receivers_["tcp"].get(), POLLIN, 0}, {receivers_["udp"].get(), POLLIN, 0}}};
    while (::poll(wanted.data(), wanted.size(), kQuietMilliseconds) > 0) receive();
    return ok();
  }

  PortAdmission admission(const ProbedPort& port) const {
    const Target& target = targets_.at({port.device, port.address});
    const auto is_admitted = [&](std::size_t client) {
      return arrived_.contains({port.protocol, target.source_port + static_cast<int>(client), port.port});
    };
    const bool has_neighbour =
        target.clients.size() > 1 && target.clients[1].stands_for == port.address.network();
    if (is_admitted(0))
      return !has_neighbour || is_admitted(1)
                 ? PortAdmission()
                 : PortAdmission{Admission::kLimited, "networks other than " + port.address.network().str()};
    std::vector<IpRange> admitted;
    for (std::size_t i = 1; i < target.clients.size(); ++i)
      if (is_admitted(i)) admitted.push_back(target.clients[i].stands_for.value());
    if (admitted.empty()) return {Admission::kBlocked};
    return {Admission::kLimited, ranges_text(IpSet(admitted).ranges())};
  }

 private:
  struct Target {
    std::vector<Client> clients;
    int source_port = 0;  // of the first client; it tells the packets of all clients and targets apart
  };
  struct Cable {
    int device = 0, far_end = 0;
  };

  Result<void> add_device(Netlink& netlink, const std::string& name) {
    if (name == "lo") return ok();
    const std::string far_end = "mkprobe" + std::to_string(cables_.size());
    MK_TRY(netlink.add_veth({name, far_end, -1, ETHERMTU, kLinkMac, kLinkMac}));
    const Cable cable = cables_[name] = {netlink.link(name).value_or(LinkInfo()).index,
                                         netlink.link(far_end).value_or(LinkInfo()).index};
    (void)netlink::write_sysctl("net/ipv6/conf/" + name + "/disable_ipv6", "0");  // absent without IPv6
    MK_TRY(netlink.set_no_arp(cable.device));
    MK_TRY(netlink.set_up(cable.device));
    return netlink.set_up(cable.far_end);
  }

  Result<void> send(Netlink& netlink, const ProbedPort& port) {
    const Cable cable = cables_.at(port.device);
    const auto [entry, is_new] = targets_.try_emplace({port.device, port.address});
    Target& target = entry->second;
    if (is_new) {
      target = {clients_of(port.address, mentioned_), next_source_port_};
      next_source_port_ += static_cast<int>(target.clients.size());
      MK_TRY(netlink.add_address(cable.device, port.address, true));
      if (family_ == IpFamily::kV6) MK_TRY(netlink.put_local_route(port.address.address, cable.device));
    }
    // A check of the reverse path passes, as for a client that is really behind this device.
    if (std::exchange(default_device_, cable.device) != cable.device)
      MK_TRY(netlink.put_route({port.address.address.first_of(0), 0}, std::nullopt, cable.device));
    sockaddr_ll to{};
    to.sll_family = AF_PACKET;
    to.sll_protocol = htons(family_ == IpFamily::kV4 ? ETHERTYPE_IP : ETHERTYPE_IPV6);
    to.sll_ifindex = cable.far_end;
    to.sll_halen = ETHER_ADDR_LEN;
    std::ranges::copy(mac_bytes(kLinkMac), to.sll_addr);
    int source_port = target.source_port;
    for (const Client& client : target.clients) {
      const std::string packet = first_packet(client.address, source_port++, port);
      if (::sendto(sender_.get(), packet.data(), packet.size(), 0, reinterpret_cast<const sockaddr*>(&to),
                   sizeof to) < 0)
        return sys_error("send a probe to", port.device);
    }
    receive();
    return ok();
  }

  void receive() {
    const std::size_t header = family_ == IpFamily::kV4 ? 20 : 0;
    std::array<std::uint8_t, 64> bytes{};
    const auto port_at = [&](std::size_t at) {
      return bytes.at(header + at) << 8 | bytes.at(header + at + 1);
    };
    for (const auto& [protocol, socket] : receivers_)
      while (::recv(socket.get(), bytes.data(), bytes.size(), 0) > 0)
        arrived_.emplace(protocol, port_at(0), port_at(2));
  }

  const IpFamily family_;
  const firewall::FirewallCopy& copy_;
  const std::vector<IpRange> mentioned_;
  std::map<std::string, Cable> cables_;
  std::map<std::pair<std::string, IpRange>, Target> targets_;
  int next_source_port_ = kFirstSourcePort, default_device_ = 0;
  UniqueFd sender_;
  std::map<std::string, UniqueFd> receivers_;            // by protocol
  std::set<std::tuple<std::string, int, int>> arrived_;  // the protocol and both ports
};

// Fills in the results of the family's ports.
Result<void> probe_family(IpFamily family, const std::vector<ProbedPort>& ports,
                          std::vector<PortAdmission>& out) {
  const auto is_of_family = [family](const ProbedPort& port) { return port.address.family() == family; };
  if (std::ranges::none_of(ports, is_of_family) ||
      std::ranges::count(firewall::iptables_families(), family) == 0)
    return ok();
  MK_ASSIGN(const std::string saved, firewall::save_rules(family));
  const firewall::HostFirewall host = firewall::read_host_firewall(family, saved);
  if (std::ranges::count(host.chains, netlink::FilterHook::kInput, &firewall::ForeignChain::hook) == 0)
    return ok();
  MK_ASSIGN(const firewall::FirewallCopy copy, firewall::copy_firewall(family, host, saved));
  std::vector<ProbedPort> probed = ports;
  std::erase_if(probed,
                [&](const ProbedPort& port) { return !is_of_family(port) || port.protocol == "sctp"; });
  const auto devices = netlink::network_devices();
  MK_ASSIGN(const NetworkNamespace space, NetworkNamespace::create());
  FirewallProber prober(family, copy);
  Result<void> done = ok();
  MK_TRY(in_network_namespace(space.path(), [&] { done = prober.run(devices, probed); }));
  MK_TRY(std::move(done));
  for (std::size_t i = 0; i < ports.size(); ++i) {
    const ProbedPort& port = ports[i];
    if (!is_of_family(port)) continue;
    out[i] = port.protocol == "sctp" ? PortAdmission{Admission::kUnknown, "mk does not probe SCTP"}
                                     : prober.admission(port);
    const firewall::Traffic traffic{firewall::Traffic::Kind::kToPort, family, "", port.port, port.protocol};
    if (out[i].kind != Admission::kOpen)
      out[i].command = firewall::diagnose(host, traffic).value_or(firewall::Diagnosis()).command;
  }
  return ok();
}

}  // namespace

std::vector<PortAdmission> probe_firewall(const std::vector<ProbedPort>& ports) {
  std::vector<PortAdmission> out(ports.size());
  for (const IpFamily family : {IpFamily::kV4, IpFamily::kV6})
    if (const auto done = probe_family(family, ports, out); !done.ok())
      for (std::size_t i = 0; i < ports.size(); ++i)
        if (ports[i].address.family() == family) out[i] = {Admission::kUnknown, done.error().message()};
  return out;
}

}  // namespace mk::podnetwork
