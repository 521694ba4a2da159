#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "mk/base/ip.h"
#include "mk/netlink/ruleset.h"

// The firewall rules of other programs. An ACCEPT of mk ends only its own iptables chain, so a packet can
// still be dropped by a chain of another nftables table, or by a rule that precedes mk's jump.
namespace mk::firewall {

struct ForeignChain {
  enum class Tool : std::uint8_t { kNftables, kFirewalld, kIptables, kUfw, kLegacyIptables };

  Tool tool = Tool::kNftables;
  netlink::RulesetTable table;
  std::string name;
  netlink::FilterHook hook = netlink::FilterHook::kForward;
  bool denies_by_default = false;  // otherwise only some of its rules deny
  bool precedes_mk = true;         // false: mk's rules accept the packets of pods before this chain sees them
  bool names_pod_links = false;    // its table has a rule for the links of pods
  bool names_pod_bridge = false;   // its table has a rule for the bridge of earlier releases
  std::uint64_t final_denial = 0;  // in nftables: the handle of its last rule, if that denies everything
};

struct HostFirewall {
  std::vector<ForeignChain> chains;  // the input, forward and output chains that can deny a packet
  std::uint64_t fingerprint = 0;     // changes with the rules of other programs, but not with those of mk

  // The rules treat a forwarded packet from these cards in their own way. A final "+" stands for any ending.
  std::set<std::string> forwarding_cards;
  // The gate's bit in the mark could hide a connection from such a rule, so the gate then passes nothing.
  bool denies_by_connection_mark = false;
  bool marks_by_card = false;  // as a host with two uplinks does to route its replies
  bool iptables_names_only_bridge =
      false;  // its rules name the bridge of earlier releases, but not the links

  bool depends_on(std::string_view card) const;  // It is one of the forwarding_cards.
  bool has_input_chain() const;
  // firewalld drops an IPv6 packet unless the route to its source leads through the device of its arrival.
  bool checks_ipv6_sources(IpFamily family) const;
  bool denies_connections() const;  // by default; a forwarding policy such as Docker's does not
  // Only the chains that deny by default, that mk cannot override, and whose tables do not name its links.
  HostFirewall denying_own_links() const;
};

// `saved` is the family's output of iptables-save. Blocking.
HostFirewall read_host_firewall(IpFamily family, std::string_view saved);

// What a chain may have denied.
struct Traffic {
  enum class Kind : std::uint8_t {
    kForwardedFromPods,
    kFromPodsToNode,
    kTunnel,
    kRoutedFromNode,
    kToPort,
    kToGate,
    kForwardedToPort
  };

  Kind kind = Kind::kForwardedFromPods;
  IpFamily family = IpFamily::kV4;
  std::string source = {};  // the other node's address for kTunnel, and its pod CIDR for kRoutedFromNode
  int port = 0;             // for kTunnel, kToPort and kForwardedToPort
  std::string protocol = "udp";
};

struct Diagnosis {
  std::string cause;    // a clause: "the firewall chain inet filter forward denies forwarded packets"
  std::string command;  // admits that traffic and nothing else
};

// The most likely chain, or nothing if no chain can deny the traffic.
std::optional<Diagnosis> diagnose(const HostFirewall& firewall, const Traffic& traffic);

}  // namespace mk::firewall
