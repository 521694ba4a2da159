#include "lan.h"

#include <net/ethernet.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <netpacket/packet.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/unique_fd.h"
#include "mk/firewall/interfaces.h"
#include "mk/netlink/devices.h"
#include "mk/netlink/netlink.h"

namespace mk::proxy {

namespace {

// IPv4 addresses are the loopback's, whose own the kernel answers for on every card: no program takes them
// for the machine's, and none sends from them. For IPv6 the kernel wants them on the card, where the mark
// "deprecated" does that.
const std::string kSettings = "/proc/sys/net/ipv4/conf/";
constexpr char kLabel[] = "lo:mk-pool";
constexpr std::size_t kMacSize = 6;
constexpr int kAtOnce = 1000;  // packets: whoever floods the network keeps this process from nothing else

// An option of neighbour discovery, of a type that is free for all; and behind an ARP packet, where a frame
// is filled up anyway.
struct Mark {
  std::uint8_t type, size;  // in eight bytes
  char name[4];
  std::uint16_t turn;
};
constexpr Mark kNodeMark{254, 1, {'m', 'k', 'l', 'b'}, 0};

struct ArpPacket {  // of Ethernet and IPv4
  std::uint16_t hardware, protocol;
  std::uint8_t hardware_size, protocol_size;
  std::uint16_t operation;
  char sender_mac[6], sender[4], target_mac[6], target[4];
  Mark mark;
  char rest[10];
};
static_assert(sizeof(ArpPacket) == ETH_ZLEN - ETH_HLEN);

struct NeighborPacket {  // nd_neighbor_solicit or _advert, with the option that names the sender's card
  nd_neighbor_advert head;
  std::uint8_t option, option_size;  // in eight bytes
  char mac[6];
  Mark mark;
};
static_assert(sizeof(NeighborPacket) == 40);

Mark mark_of(int turn) {
  Mark out = kNodeMark;
  out.turn = htons(static_cast<std::uint16_t>(turn));
  return out;
}

int turn_in(const Mark& mark) {
  const bool ours =
      mark.type == kNodeMark.type && std::memcmp(mark.name, kNodeMark.name, sizeof mark.name) == 0;
  return ours ? ntohs(mark.turn) : -1;
}

template <class T>
std::string_view as_bytes(const T& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

// With the cards that they are on. Nobody else's have these marks and pass.
std::vector<std::pair<IpAddress, unsigned>> held_ipv6() {
  constexpr unsigned long kOurs = IFA_F_DEPRECATED | IFA_F_NODAD | IFA_F_HOMEADDRESS;
  std::vector<std::pair<IpAddress, unsigned>> out;
  const std::string all = read_file("/proc/thread-self/net/if_inet6").value_or("");
  const auto number = [](std::string_view hex) {
    return std::strtoul(std::string(hex).c_str(), nullptr, 16);
  };
  for (const auto line : split(all, '\n')) {
    const auto fields = split(line, ' ');  // address, card, prefix, scope, flags, name
    if (fields.size() < 5 || fields[2] != "80" || (number(fields[4]) & (kOurs | IFA_F_PERMANENT)) != kOurs)
      continue;
    std::string bytes;
    for (std::size_t at = 0; at + 1 < fields[0].size(); at += 2)
      bytes += static_cast<char>(number(fields[0].substr(at, 2)));
    if (const auto address = IpAddress::from_bytes(bytes))
      out.emplace_back(*address, static_cast<unsigned>(number(fields[1])));
  }
  return out;
}

class RealLan : public Lan {
 public:
  RealLan(AddressFilter owns, std::chrono::seconds lifetime);
  std::chrono::seconds lifetime() const override { return lifetime_; }
  std::vector<Heard> listen() override;
  bool reaches(const IpAddress& address) override { return card_of(address) != nullptr; }
  void ask(const IpAddress& address, const std::string& mac) override;
  void announce(const IpAddress& address, int turn) override;
  Result<void> hold(const IpAddress& address) override;
  void drop(const IpAddress& address) override;
  std::vector<IpAddress> held() override;

 private:
  void look_at_cards();
  const netlink::Device* card_of(const IpAddress& address) const;
  void hear_arp(std::vector<Heard>& out) const;
  void hear_neighbors(std::vector<Heard>& out) const;
  void hear(std::vector<Heard>& out, int index, std::string_view address, std::string_view mac,
            const Mark& mark) const;
  void send_arp(const netlink::Device& card, int operation, const IpAddress& address, int turn,
                const std::string& mac) const;
  void send_neighbor(const netlink::Device& card, int type, const IpAddress& address, int turn,
                     std::string_view to) const;
  Result<void> change(int type, const IpAddress& address, unsigned index) const;

  AddressFilter owns_;
  std::chrono::seconds lifetime_;
  UniqueFd arp_, neighbors_;
  std::vector<netlink::Device> cards_;
  int looks_ = 0;
};

RealLan::RealLan(AddressFilter owns, std::chrono::seconds lifetime)
    : owns_(std::move(owns)),
      lifetime_(lifetime),
      arp_(::socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, htons(ETH_P_ARP))),
      neighbors_(::socket(AF_INET6, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_ICMPV6)) {
  icmp6_filter filter;
  ICMP6_FILTER_SETBLOCKALL(&filter);
  ICMP6_FILTER_SETPASS(ND_NEIGHBOR_ADVERT, &filter);
  ::setsockopt(neighbors_.get(), IPPROTO_ICMPV6, ICMP6_FILTER, &filter, sizeof filter);
  // Who takes part refuses what a router may have sent on.
  for (const auto& [name, value] : {std::pair(IPV6_MULTICAST_HOPS, 255),
                                    {IPV6_MULTICAST_LOOP, 0},
                                    {IPV6_RECVHOPLIMIT, 1},
                                    {IPV6_RECVPKTINFO, 1}})
    ::setsockopt(neighbors_.get(), IPPROTO_IPV6, name, &value, sizeof value);
  look_at_cards();
}

// Without the loopback, what has no cable, and mk's own devices.
void RealLan::look_at_cards() {
  cards_ = netlink::network_devices();
  std::erase_if(cards_, [](const netlink::Device& card) {
    constexpr unsigned kLive = IFF_UP | IFF_RUNNING;
    return (card.flags & (kLive | IFF_LOOPBACK | IFF_NOARP)) != kLive || card.mac.size() != kMacSize ||
           firewall::is_own_interface(card.name);
  });
}

const netlink::Device* RealLan::card_of(const IpAddress& address) const {
  for (const netlink::Device& card : cards_)
    for (const auto& [network, label] : card.addresses)
      if (network.prefix < words_of(network.family()).bits && network.contains(address)) return &card;
  return nullptr;
}

std::vector<Lan::Heard> RealLan::listen() {
  constexpr int kLookEvery = 4;
  if (++looks_ % kLookEvery == 0) look_at_cards();
  std::vector<Heard> out;
  hear_arp(out);
  hear_neighbors(out);
  return out;
}

void RealLan::hear_arp(std::vector<Heard>& out) const {
  for (int i = 0; i < kAtOnce; ++i) {
    ArpPacket packet{};
    sockaddr_ll from{};
    socklen_t size = sizeof from;
    const ssize_t got =
        ::recvfrom(arp_.get(), &packet, sizeof packet, 0, reinterpret_cast<sockaddr*>(&from), &size);
    if (got < 0) return;
    if (got < static_cast<ssize_t>(offsetof(ArpPacket, mark)) || packet.protocol != htons(ETH_P_IP)) continue;
    hear(out, from.sll_ifindex, as_bytes(packet.sender), as_bytes(packet.sender_mac), packet.mark);
  }
}

void RealLan::hear_neighbors(std::vector<Heard>& out) const {
  for (int i = 0; i < kAtOnce; ++i) {
    NeighborPacket packet{};
    alignas(cmsghdr) char extra[128];
    iovec place{&packet, sizeof packet};
    msghdr message{};
    message.msg_iov = &place, message.msg_iovlen = 1;
    message.msg_control = extra, message.msg_controllen = sizeof extra;
    const ssize_t got = ::recvmsg(neighbors_.get(), &message, 0);
    if (got < 0) return;
    int hops = 0, index = 0;
    for (cmsghdr* item = CMSG_FIRSTHDR(&message); item != nullptr; item = CMSG_NXTHDR(&message, item)) {
      if (item->cmsg_type == IPV6_HOPLIMIT) std::memcpy(&hops, CMSG_DATA(item), sizeof hops);
      in6_pktinfo info{};
      if (item->cmsg_type != IPV6_PKTINFO) continue;
      std::memcpy(&info, CMSG_DATA(item), sizeof info);
      index = static_cast<int>(info.ipi6_ifindex);
    }
    if (got >= static_cast<ssize_t>(offsetof(NeighborPacket, mark)) && hops == 255 &&
        packet.option == ND_OPT_TARGET_LINKADDR)
      hear(out, index, as_bytes(packet.head.nd_na_target), as_bytes(packet.mac), packet.mark);
  }
}

// Pods and other networks have nothing to say about an address.
void RealLan::hear(std::vector<Heard>& out, int index, std::string_view address, std::string_view mac,
                   const Mark& mark) const {
  const auto about = IpAddress::from_bytes(address);
  const netlink::Device* card = about ? card_of(*about) : nullptr;
  if (card != nullptr && card->index == index && card->mac != mac)
    out.push_back({*about, std::string(mac), turn_in(mark), mac < card->mac});
}

// Who asks does it without an address of his own: nobody is to learn anything from it.
void RealLan::send_arp(const netlink::Device& card, int operation, const IpAddress& address, int turn,
                       const std::string& mac) const {
  ArpPacket packet{};
  packet.hardware = htons(ARPHRD_ETHER), packet.protocol = htons(ETH_P_IP);
  packet.hardware_size = kMacSize, packet.protocol_size = sizeof packet.sender;
  packet.operation = htons(static_cast<std::uint16_t>(operation));
  std::memcpy(packet.sender_mac, card.mac.data(), kMacSize);
  if (turn >= 0) std::memcpy(packet.sender, address.bytes().data(), sizeof packet.sender);
  if (operation == ARPOP_REPLY) std::memcpy(packet.target_mac, card.mac.data(), kMacSize);
  std::memcpy(packet.target, address.bytes().data(), sizeof packet.target);
  if (turn >= 0) packet.mark = mark_of(turn);
  sockaddr_ll to{};
  to.sll_family = AF_PACKET;
  to.sll_protocol = htons(ETH_P_ARP);
  to.sll_ifindex = card.index;
  to.sll_halen = kMacSize;
  std::memset(to.sll_addr, 0xff, kMacSize);
  if (mac.size() == kMacSize) std::memcpy(to.sll_addr, mac.data(), kMacSize);
  (void)::sendto(arp_.get(), &packet, sizeof packet, 0, reinterpret_cast<const sockaddr*>(&to), sizeof to);
}

void RealLan::send_neighbor(const netlink::Device& card, int type, const IpAddress& address, int turn,
                            std::string_view to) const {
  NeighborPacket packet{};
  packet.head.nd_na_type = static_cast<std::uint8_t>(type);
  const bool tells = type == ND_NEIGHBOR_ADVERT;
  packet.head.nd_na_flags_reserved = tells ? ND_NA_FLAG_OVERRIDE : 0;
  std::memcpy(&packet.head.nd_na_target, address.bytes().data(), address.bytes().size());
  packet.option = tells ? ND_OPT_TARGET_LINKADDR : ND_OPT_SOURCE_LINKADDR;
  packet.option_size = 1;
  std::memcpy(packet.mac, card.mac.data(), kMacSize);
  packet.mark = mark_of(turn);
  sockaddr_in6 whom{};
  whom.sin6_family = AF_INET6;
  whom.sin6_scope_id = static_cast<std::uint32_t>(card.index);
  std::memcpy(&whom.sin6_addr, to.data(), to.size());
  (void)::sendto(neighbors_.get(), &packet, sizeof packet, 0, reinterpret_cast<const sockaddr*>(&whom),
                 sizeof whom);
}

void RealLan::ask(const IpAddress& address, const std::string& mac) {
  const netlink::Device* card = card_of(address);
  if (card == nullptr) return;
  if (address.is_v4()) return send_arp(*card, ARPOP_REQUEST, address, -1, mac);
  // Its solicited-node group, which only those listen to whose addresses end alike.
  std::string group("\xff\x02\0\0\0\0\0\0\0\0\0\x01\xff", 13);
  send_neighbor(*card, ND_NEIGHBOR_SOLICIT, address, 0, group.append(address.bytes().substr(13)));
}

void RealLan::announce(const IpAddress& address, int turn) {
  const netlink::Device* card = card_of(address);
  if (card == nullptr) return;
  if (!address.is_v4())
    return send_neighbor(*card, ND_NEIGHBOR_ADVERT, address, turn, IpAddress::parse("ff02::1")->bytes());
  // Some machines learn from the one, some from the other.
  for (const int operation : {ARPOP_REQUEST, ARPOP_REPLY}) send_arp(*card, operation, address, turn, "");
}

std::vector<IpAddress> RealLan::held() {
  std::vector<IpAddress> out;
  for (const auto& device : netlink::network_devices())
    for (const auto& [range, label] : device.addresses)
      if (label == kLabel) out.push_back(range.address);
  for (const auto& [address, index] : held_ipv6()) out.push_back(address);
  if (owns_) std::erase_if(out, std::not_fn(owns_));
  return out;
}

Result<void> RealLan::hold(const IpAddress& address) {
  const netlink::Device* card = card_of(address);
  if (card == nullptr) return Error(Reason::kNotFound, "no network of this machine has " + address.str());
  for (const std::string& where : {std::string("all"), card->name})
    if (address.is_v4() && trim(read_file(kSettings + where + "/arp_ignore").value_or("0")) != "0")
      return Error(Reason::kInvalid,
                   "with net.ipv4.conf." + where +
                       ".arp_ignore this machine's kernel does not answer for it; set that to 0");
  return change(RTM_NEWADDR, address,
                address.is_v4() ? ::if_nametoindex("lo") : static_cast<unsigned>(card->index));
}

void RealLan::drop(const IpAddress& address) {
  if (address.is_v4()) (void)change(RTM_DELADDR, address, ::if_nametoindex("lo"));
  for (const auto& [held, index] : held_ipv6())
    if (held == address) (void)change(RTM_DELADDR, address, index);
}

Result<void> RealLan::change(int type, const IpAddress& address, unsigned index) const {
  const bool v4 = address.is_v4(), add = type == RTM_NEWADDR;
  ifaddrmsg body{};
  body.ifa_family = static_cast<std::uint8_t>(words_of(address.family()).number);
  body.ifa_prefixlen = static_cast<std::uint8_t>(words_of(address.family()).bits);
  body.ifa_scope = v4 ? RT_SCOPE_LINK : RT_SCOPE_UNIVERSE;
  body.ifa_index = index;
  netlink::NetlinkMessage message(type, add ? NLM_F_CREATE | NLM_F_REPLACE : 0);
  message.body(body).address(IFA_LOCAL, address).address(IFA_ADDRESS, address);
  if (v4) message.text(IFA_LABEL, kLabel);
  if (add) {
    message.number<std::uint32_t>(IFA_FLAGS,
                                  IFA_F_NODAD | IFA_F_NOPREFIXROUTE | (v4 ? 0 : IFA_F_HOMEADDRESS));
    message.number(IFA_CACHEINFO, ifa_cacheinfo{0, static_cast<std::uint32_t>(lifetime_.count()), 0, 0});
  }
  MK_ASSIGN(auto kernel, netlink::NetlinkSocket::open());
  return kernel.perform(message, "cannot change the address " + address.str() + " of this machine");
}

}  // namespace

std::unique_ptr<Lan> make_lan(AddressFilter owns, std::chrono::seconds lifetime) {
  return std::make_unique<RealLan>(std::move(owns), lifetime);
}

}  // namespace mk::proxy
