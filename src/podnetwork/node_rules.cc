#include "node_rules.h"

#include <net/if.h>

#include <algorithm>

#include "devices.h"
#include "host_ports.h"
#include "mk/base/log.h"
#include "mk/firewall/iptables.h"
#include "mk/netlink/devices.h"
#include "mk/netlink/firewall.h"
#include "mk/netlink/sysctl.h"
#include "names/podnetwork.h"

namespace mk::podnetwork {
namespace {

using firewall::Edge;
using firewall::Owner;

constexpr Log kRulesLog("kubelet");
constexpr int kRereadEvery = 6;  // Every sixth full repair reads the rules, whatever their stamp says.
constexpr int kQuickRepairShare =
    50;  // Repairs of changed rules take at most one part in so many of the time.

// Another program's proxy may hold each cluster IP on a dummy device.
bool receives_packets(const netlink::Device& device) {
  return !firewall::is_own_interface(device.name) && (device.flags & IFF_LOOPBACK) == 0 &&
         (device.flags & (IFF_NOARP | IFF_POINTOPOINT)) != IFF_NOARP;
}

firewall::EdgeHost observe_host(const Edge& edge, Netlink& netlink) {
  firewall::EdgeHost out;
  for (const netlink::Device& device : netlink::network_devices())
    for (const netlink::DeviceAddress& each : device.addresses) {
      if (receives_packets(device) &&
          (edge.cluster.overlaps(each.range) || edge.services.overlaps(each.range)))
        out.overlapping.push_back({device.name, each.range.address});
      if (!firewall::is_own_interface(device.name) && each.range.address.names_one_machine())
        out.cards[device.name] = device.index;
    }
  const bool sees_frames =
      netlink::read_sysctl(edge.family() == IpFamily::kV4 ? "net/bridge/bridge-nf-call-iptables"
                                                          : "net/bridge/bridge-nf-call-ip6tables") == "1";
  for (const LinkInfo& link : netlink.links()) {
    if (link.name == kBridge)
      out.has_former_bridge = true;
    else if (link.is_bridge && sees_frames)
      out.bridges.push_back(link.name);
  }
  out.forwards_only_for_mk = !netlink::others_forward(edge.family());
  return out;
}

}  // namespace

Result<void> NodeRules::configure(std::vector<Edge> edges, std::vector<IpAddress> node) {
  const std::lock_guard lock(mutex_);
  if (edges == edges_ && node == node_ && !stamp_.empty()) return ok();
  if (edges_.empty() && !edges.empty()) {
    MK_ASSIGN(const auto iptables, firewall::find_iptables(edges.front().family()));
    has_random_fully_ = iptables.random_fully;
  }
  edges_ = std::move(edges);
  node_ = std::move(node);
  return write_all();
}

Result<void> NodeRules::put_host_ports(std::vector<HostPort> ports, std::uint64_t turn) {
  const std::lock_guard lock(mutex_);
  if (turn < ports_turn_) return ok();
  ports_turn_ = turn;
  const auto before = std::exchange(ports_, std::move(ports));
  MK_TRY(write_all());
  for (const Edge& edge : edges_) forget_stale_flows(edge.family(), before, ports_, node_);
  return ok();
}

Result<void> NodeRules::mend(RepairScope scope) {
  const std::lock_guard lock(mutex_);
  if (edges_.empty()) return ok();
  const auto start = std::chrono::steady_clock::now();
  if (scope == RepairScope::kChangedRules) {
    if (start < next_quick_repair_ || stamp_ == netlink::firewall_stamp()) return ok();
    auto done = write_all();
    next_quick_repair_ = start + (std::chrono::steady_clock::now() - start) * kQuickRepairShare;
    return done;
  }
  MK_ASSIGN(Netlink netlink, Netlink::open());
  const bool is_same = std::ranges::all_of(
      edges_, [&](const Edge& edge) { return observe_host(edge, netlink) == hosts_[edge.family()]; });
  if (++full_repairs_ % kRereadEvery != 0 && is_same && stamp_ == netlink::firewall_stamp()) {
    for (const Edge& edge : edges_) start_forwarding(edge.family());
    return ok();
  }
  return write_all();
}

// The stamp is from before the rules are read, so that no change is missed. After a write, the next call
// therefore reads them once more.
Result<void> NodeRules::write_all() {
  stamp_.clear();
  std::string stamp = netlink::firewall_stamp();
  for (const Edge& edge : edges_) {
    MK_TRY(write_family(edge));
    start_forwarding(edge.family());
  }
  stamp_ = std::move(stamp);
  return ok();
}

Result<void> NodeRules::write_family(const Edge& edge) {
  const IpFamily family = edge.family();
  MK_ASSIGN(std::string saved, firewall::save_rules(family));
  MK_ASSIGN(Netlink netlink, Netlink::open());
  const firewall::HostFirewall others = firewall::read_host_firewall(family, saved);
  if (const auto [known, is_new] = fingerprints_.try_emplace(family, others.fingerprint);
      std::exchange(known->second, others.fingerprint) != others.fingerprint)
    ++disturbances_;
  firewall::EdgeHost host = hosts_[family] = observe_host(edge, netlink);
  host.has_firewall = others.denies_connections();
  host.has_random_fully = has_random_fully_;
  if (others.has_input_chain()) {
    const auto opened = open_gate(netlink, edge, others, saved);
    const auto returned = opened.ok() ? return_to_cards(netlink, family, others) : opened;
    // Without the filters, the gate closes the ports of some cards. Only a firewall's default is worth that.
    host.uses_gate = returned.ok() || (opened.ok() && host.has_firewall);
    host.returns_to_cards = !others.forwarding_cards.empty();
    if (!returned.ok() && host.has_firewall && !std::exchange(has_told_of_gate_, true))
      kRulesLog.warn(
          "mk cannot apply all rules of the firewall to published ports; `mk check` tells what follows",
          "error", returned.error().message());
  }
  MK_TRY(write_edge(edge, host, saved));
  // Until the runtime has told the ports, those of an earlier start stay.
  if (ports_turn_ != 0 && (!ports_.empty() || saved.find("\n:MK-HOSTPORTS ") != std::string::npos))
    MK_TRY(write(family, Owner::kHostPorts, host_port_rules(family, ports_), saved));
  auto& written = written_[family];
  if (std::ranges::none_of(written, [](const auto& each) { return each.second.saved.empty(); })) return ok();
  MK_ASSIGN(saved, firewall::save_rules(family));
  for (auto& [owner, chains] : written)
    if (chains.saved.empty()) chains.saved = firewall::own_rules(saved, owner);
  return ok();
}

// Without the match, the links' strict rp_filter checks the sources of IPv4.
Result<void> NodeRules::write_edge(const Edge& edge, firewall::EdgeHost host, std::string_view saved) {
  host.has_rpfilter = has_rpfilter_;
  auto done = write(edge.family(), Owner::kPods, firewall::edge_rules(edge, host), saved);
  if (done.ok() || !has_rpfilter_ || firewall::has_rpfilter(edge.family())) return done;
  host.has_rpfilter = false;
  MK_TRY(write(edge.family(), Owner::kPods, firewall::edge_rules(edge, host), saved));
  has_rpfilter_ = false;
  kRulesLog.warn("this kernel lacks the iptables match rpfilter; `mk check` tells what follows");
  return ok();
}

Result<void> NodeRules::open_gate(Netlink& netlink, const Edge& edge, const firewall::HostFirewall& host,
                                  std::string_view saved) {
  std::vector<IpRange> pods;
  for (const Edge& each : edges_)
    if (each.pods) pods.push_back(*each.pods);
  MK_ASSIGN(const int index, put_node_link(netlink, pods, of_family(edges_, IpFamily::kV6) != nullptr));
  if (host.checks_ipv6_sources(edge.family()))
    MK_TRY(netlink.put_marked_route(IpFamily::kV6, firewall::kLinkMark, firewall::kCopyMarkMask, index));
  return write(edge.family(), Owner::kGate, firewall::gate_rules(edge.family(), host), saved);
}

Result<void> NodeRules::return_to_cards(Netlink& netlink, IpFamily family,
                                        const firewall::HostFirewall& others) {
  Returns wanted{netlink.link(firewall::kGateLink).value_or(LinkInfo()).index, hosts_[family].cards};
  std::erase_if(wanted.second, [&others](const auto& card) { return !others.depends_on(card.first); });
  if (std::exchange(returns_[family], {}) != wanted)
    if (auto done = netlink.set_card_returns(wanted.first, family, wanted.second); !done.ok()) {
      (void)netlink.set_card_returns(wanted.first, family, {});  // which cannot fail
      return done;
    }
  returns_[family] = std::move(wanted);
  return ok();
}

Result<void> NodeRules::write(IpFamily family, Owner owner, std::string text, std::string_view saved) {
  auto& written = written_[family];
  if (const auto known = written.find(owner); known != written.end()) {
    const bool is_intact = known->second.saved == firewall::own_rules(saved, owner);
    if (is_intact && known->second.text == text && firewall::missing_jumps(saved, owner).empty()) return ok();
    if (!is_intact) {
      kRulesLog.warn("rules of the pod network were removed by another program; written again");
      ++disturbances_;
    }
    written.erase(known);
  }
  MK_TRY(firewall::put_rules(family, text, owner));
  written[owner] = {std::move(text), ""};
  return ok();
}

Result<void> NodeRules::tear_down() {
  const std::lock_guard lock(mutex_);
  edges_.clear();
  written_.clear();
  MK_ASSIGN(Netlink netlink, Netlink::open());
  netlink.delete_marked_route(IpFamily::kV6, firewall::kLinkMark, firewall::kCopyMarkMask);
  MK_TRY(netlink.delete_link(firewall::kNodeLink));
  for (const IpFamily family : firewall::iptables_families())
    for (const Owner owner : {Owner::kHostPorts, Owner::kPods, Owner::kGate})
      MK_TRY(firewall::remove_rules(family, owner));
  return ok();
}

}  // namespace mk::podnetwork
