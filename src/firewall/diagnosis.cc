#include <fmt/core.h>

#include <algorithm>

#include "mk/firewall/host_firewall.h"
#include "mk/firewall/interfaces.h"
#include "mk/firewall/iptables.h"
#include "mk/firewall/order.h"

namespace mk::firewall {
namespace {

using Kind = Traffic::Kind;

// A packet of a confirmed flow belongs to a connection that the firewall has admitted.
std::string nftables_command(const ForeignChain& chain, const Traffic& traffic) {
  const std::string insert =
      fmt::format("insert rule {} {} {}", chain.table.family, chain.table.name, chain.name);
  const char* ip = traffic.family == IpFamily::kV4 ? "ip" : "ip6";
  switch (traffic.kind) {
    case Kind::kForwardedFromPods:
      return fmt::format(
          "nft '{0} iifname \"{1}*\" accept; {0} iifname {{ {2}, {3} }} accept; "
          "{0} ct status confirmed accept'",
          insert, kLinkPrefix, kVxlan, kWireGuardDevice);
    case Kind::kFromPodsToNode:
      return fmt::format(
          "nft '{0} iifname \"{1}*\" accept; {0} ct status dnat ct status confirmed accept; "
          "{0} ct status dnat meta mark & {2:#x} == {3:#x} accept'",
          insert, kLinkPrefix, kCopyMarkMask, kReturnedMark);
    case Kind::kTunnel:
      return fmt::format("nft '{} {} saddr {} udp dport {} accept'", insert, ip, traffic.source,
                         traffic.port);
    case Kind::kRoutedFromNode:
      return fmt::format("nft '{} {} saddr {} oifname \"{}*\" accept'", insert, ip, traffic.source,
                         kLinkPrefix);
    case Kind::kToGate:
      return fmt::format("nft '{} oifname \"{}*\" accept'", insert, kLinkPrefix);
    case Kind::kToPort:
      return fmt::format("nft '{} {} dport {} accept'", insert, traffic.protocol, traffic.port);
    case Kind::kForwardedToPort:
      // The rule follows those that deny something, and precedes the default.
      return fmt::format("nft '{} ct status dnat meta l4proto {} ct original proto-dst {} accept'",
                         chain.final_denial == 0 ? fmt::format("add rule {} {} {}", chain.table.family,
                                                               chain.table.name, chain.name)
                                                 : fmt::format("{} position {}", insert, chain.final_denial),
                         traffic.protocol, traffic.port);
  }
  return "";
}

std::string firewalld_command(const Traffic& traffic) {
  std::string change =
      fmt::format("--zone=trusted --change-interface={}+ --change-interface={} --change-interface={}",
                  kLinkPrefix, kVxlan, kWireGuardDevice);
  if (traffic.kind == Kind::kTunnel)
    change =
        fmt::format("--add-rich-rule='rule family={} source address={} port port={} protocol=udp accept'",
                    traffic.family == IpFamily::kV4 ? "ipv4" : "ipv6", traffic.source, traffic.port);
  if (traffic.kind == Kind::kRoutedFromNode) change = "--zone=trusted --add-source=" + traffic.source;
  if (traffic.kind == Kind::kToPort) change = fmt::format("--add-port={}/{}", traffic.port, traffic.protocol);
  return fmt::format("firewall-cmd --permanent {} && firewall-cmd --reload", change);
}

std::string iptables_command(const ForeignChain& chain, const Traffic& traffic) {
  const bool is_legacy = chain.tool == ForeignChain::Tool::kLegacyIptables;
  const bool is_ufw = chain.tool == ForeignChain::Tool::kUfw;
  const std::string insert =
      fmt::format("{} -I {}", iptables_program(traffic.family, is_legacy ? "legacy" : ""), chain.name);
  switch (traffic.kind) {
    case Kind::kForwardedFromPods:
      return fmt::format(
          "{0} -i {1}+ -j ACCEPT && {0} -i {2} -j ACCEPT && {0} -i {3} -j ACCEPT && "
          "{0} -m conntrack --ctstatus CONFIRMED -j ACCEPT",
          insert, kLinkPrefix, kVxlan, kWireGuardDevice);
    case Kind::kFromPodsToNode:
      return fmt::format("{} -i {}+ -j ACCEPT", insert, kLinkPrefix);
    case Kind::kTunnel:
      if (is_ufw)
        return fmt::format("ufw allow from {} to any port {} proto udp", traffic.source, traffic.port);
      return fmt::format("{} -s {} -p udp --dport {} -j ACCEPT", insert, traffic.source, traffic.port);
    case Kind::kRoutedFromNode:
      return fmt::format("{} -s {} -o {}+ -j ACCEPT", insert, traffic.source, kLinkPrefix);
    case Kind::kToGate:
      return fmt::format("{} -o {}+ -j ACCEPT", insert, kLinkPrefix);
    case Kind::kToPort:
      if (is_ufw) return fmt::format("ufw allow {}/{}", traffic.port, traffic.protocol);
      return fmt::format("{} -p {} --dport {} -j ACCEPT", insert, traffic.protocol, traffic.port);
    case Kind::kForwardedToPort:
      break;  // MK-ADMITTED precedes the default of iptables
  }
  return "";
}

std::string describe(const Traffic& traffic) {
  switch (traffic.kind) {
    case Kind::kForwardedFromPods:
      return "the packets that pods send through this node";
    case Kind::kFromPodsToNode:
      return "the packets that pods send to this node";
    case Kind::kTunnel:
      return fmt::format("UDP port {}", traffic.port);
    case Kind::kRoutedFromNode:
      return "the packets from " + traffic.source;
    case Kind::kToGate:
      return "the packets that this node sends to pods";
    case Kind::kToPort:
    case Kind::kForwardedToPort:
      return fmt::format("port {}/{}", traffic.port, traffic.protocol);
  }
  return "";
}

Diagnosis diagnosis_of(const ForeignChain& chain, const Traffic& traffic) {
  const auto cause = [&](const std::string& what) {
    return fmt::format("{} {} {}", what, chain.denies_by_default ? "probably denies" : "may deny",
                       describe(traffic));
  };
  switch (chain.tool) {
    case ForeignChain::Tool::kFirewalld:
      return {cause("firewalld"), firewalld_command(traffic)};
    case ForeignChain::Tool::kNftables:
      return {cause(fmt::format("the firewall chain \"{}\" of the nftables table \"{} {}\"", chain.name,
                                chain.table.family, chain.table.name)),
              nftables_command(chain, traffic)};
    case ForeignChain::Tool::kUfw:
      return {cause("the firewall ufw"), iptables_command(chain, traffic)};
    case ForeignChain::Tool::kIptables:
    case ForeignChain::Tool::kLegacyIptables:
      break;
  }
  const char* backend = chain.tool == ForeignChain::Tool::kIptables ? "iptables" : "iptables-legacy";
  return {cause(fmt::format("the firewall chain {} of {}", chain.name, backend)),
          iptables_command(chain, traffic)};
}

}  // namespace

std::optional<Diagnosis> diagnose(const HostFirewall& firewall, const Traffic& traffic) {
  const bool mk_accepts_it = traffic.kind != Kind::kTunnel && traffic.kind != Kind::kToPort;
  const bool is_input = traffic.kind == Kind::kFromPodsToNode || !mk_accepts_it;
  const bool is_from_pods = traffic.kind == Kind::kForwardedFromPods || traffic.kind == Kind::kFromPodsToNode;
  using netlink::FilterHook;
  const FilterHook hook = is_input                        ? FilterHook::kInput
                          : traffic.kind == Kind::kToGate ? FilterHook::kOutput
                                                          : FilterHook::kForward;
  // 0 excludes the chain.
  const auto likelihood = [&](const ForeignChain& chain) {
    if (chain.hook != hook) return 0;
    if (mk_accepts_it && !chain.precedes_mk) return 0;
    if (is_from_pods && chain.names_pod_links) return 1;
    return chain.denies_by_default ? 3 : 2;
  };
  const auto best = std::ranges::max_element(firewall.chains, {}, likelihood);
  if (best == firewall.chains.end() || likelihood(*best) == 0) return std::nullopt;
  return diagnosis_of(*best, traffic);
}

}  // namespace mk::firewall
