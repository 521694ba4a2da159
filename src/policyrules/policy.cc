#include "mk/policyrules/policy.h"

#include <netinet/in.h>

#include <algorithm>
#include <set>

#include "mk/api/pods.h"
#include "mk/api/views/networkingv1.h"

namespace mk::policyrules {
namespace {

namespace networkingv1 = api::networkingv1;

constexpr std::size_t kExceptionsPerRule = 16, kPeersMax = 4096, kPodSetsMax = 512;

// The API server lets no malformed selector in; should one be there, it selects nothing.
api::LabelSelector selector_of(api::metav1::LabelSelector selector) {
  auto read = api::LabelSelector::from_view(selector);
  return read.ok() ? std::move(*read) : api::LabelSelector::nothing();
}

// The kernel refuses a rule with more than 128 expressions, and with it the whole table. So a block with
// many exceptions is halved until each part has few.
void add_range(const IpRange& range, const std::vector<IpRange>& except, std::vector<Peer>& out) {
  Peer peer{std::nullopt, range, {}};
  for (const IpRange& each : except) {
    if (!each.overlaps(range)) continue;
    if (each.prefix <= range.prefix) return;
    peer.except.push_back(each);
  }
  if (peer.except.size() <= kExceptionsPerRule) return out.push_back(std::move(peer));
  for (const std::uint64_t half : {0U, 1U}) add_range(range.piece(half, range.prefix + 1), peer.except, out);
}

void add_block(networkingv1::IPBlock block, std::vector<Peer>& out) {
  const auto range = IpRange::parse(block.cidr());
  std::set<IpRange> except;
  for (const auto text : block.except())
    if (const auto each = IpRange::parse(text)) except.insert(each->network());
  if (range) add_range(*range, {except.begin(), except.end()}, out);
}

Peer read_pod_peer(networkingv1::NetworkPolicyPeer peer, const std::string& ns) {
  PodSelector out;
  if (const auto namespaces = peer.namespace_selector())
    out.namespaces = selector_of(namespaces);
  else
    out.ns = ns;
  if (const auto pods = peer.pod_selector()) out.pods = selector_of(pods);  // absent: all of those namespaces
  return Peer{std::move(out), {}, {}};
}

Port read_port(networkingv1::NetworkPolicyPort port) {
  Port out;
  out.protocol = protocol_number(port.protocol());
  out.name = port.port().string();
  out.first = static_cast<int>(port.port().integer().value_or(0));
  out.last = static_cast<int>(port.end_port().value_or(out.first));
  if (out.name.empty() && out.first == 0) out.last = 65535;  // the whole protocol
  return out;
}

Rule read_rule(api::List<networkingv1::NetworkPolicyPeer> peers,
               api::List<networkingv1::NetworkPolicyPort> ports, const std::string& ns) {
  Rule out;
  out.anybody = peers.empty();
  for (const auto peer : peers) {
    if (const auto block = peer.ip_block()) {
      add_block(block, out.peers);
    } else {
      out.peers.push_back(read_pod_peer(peer, ns));
    }
  }
  for (const auto port : ports) out.ports.push_back(read_port(port));
  return out;
}

// Each distinct selector and named port becomes a set with up to one element for each pod of the cluster.
Result<std::size_t> cost_of(const Policy& policy) {
  constexpr std::size_t kPolicyCost = 32, kSetCost = 8;  // a policy has a jump for each pod that it selects
  std::size_t peers = 0, others = 0;
  std::set<std::string> pod_sets;
  for (const auto* rules : {&policy.ingress, &policy.egress}) {
    if (!*rules) continue;
    for (const Rule& rule : **rules) {
      peers += rule.peers.size();
      others += std::max<std::size_t>(rule.ports.size(), 1);
      for (const Peer& peer : rule.peers)
        if (peer.pods) pod_sets.insert(peer.str());
      for (const Port& port : rule.ports)
        if (!port.name.empty()) pod_sets.insert(std::to_string(port.protocol) + port.name);
    }
  }
  const auto beyond = [](std::size_t limit, const char* what) {
    return Error(Reason::kInvalid, "it has more than " + std::to_string(limit) + " " + what);
  };
  if (peers > kPeersMax) return beyond(kPeersMax, "peers");
  if (pod_sets.size() > kPodSetsMax) return beyond(kPodSetsMax, "distinct selectors and named ports");
  return others == 0 ? 0 : kPolicyCost + peers + others + kSetCost * pod_sets.size();
}

}  // namespace

api::JsonObject gateway_labels(const std::map<std::string, std::string>& further) {
  api::JsonObject out;
  out["k8s-app"] = api::kGatewayService;
  for (const auto& [name, value] : further) out[name] = value;
  return out;
}

// The node's other processes connect from its address or from that of its tunnel, the first of its range.
std::vector<IpAddress> gateway_addresses(const api::GatewayEndpoint& gateway) {
  if (!gateway.bridge) return {gateway.address};
  const IpAddress& source = *gateway.bridge;
  return {gateway.address, source, source.first_of(words_of(source.family()).bits - 1)};
}

bool PodSelector::matches(std::string_view pod_ns, const api::JsonObject* namespace_labels,
                          const api::JsonObject& labels) const {
  const bool is_in_namespace =
      ns.empty() ? namespace_labels != nullptr && namespaces.matches(*namespace_labels) : ns == pod_ns;
  return is_in_namespace && pods.matches(labels);
}

std::string PodSelector::str() const {
  return (ns.empty() ? "in " + namespaces.str() : "of " + ns) + ": " + pods.str();
}

bool Peer::has_any(const std::vector<IpAddress>& addresses) const {
  return std::ranges::any_of(addresses, [this](const IpAddress& address) {
    return range.contains(address) &&
           std::ranges::none_of(except, [&](const IpRange& each) { return each.contains(address); });
  });
}

std::string Peer::str() const {
  return pods ? pods->str() : range.str() + " except " + ranges_text(except);
}

bool Rule::admits(const GatewayPeer& gateway) const {
  return anybody || std::ranges::any_of(peers, [&gateway](const Peer& peer) {
           if (!peer.pods) return peer.has_any(gateway.addresses);
           return gateway.labels &&
                  peer.pods->matches(api::kGatewayNamespace, &gateway.namespace_labels, *gateway.labels);
         });
}

bool Rule::opens(int protocol, int number, const std::vector<Port>& named_ports) const {
  return ports.empty() || std::ranges::any_of(ports, [&](const Port& port) {
           if (port.protocol != protocol) return false;
           if (port.name.empty()) return port.first <= number && number <= port.last;
           return std::ranges::count(named_ports, Port{protocol, number, number, port.name}) > 0;
         });
}

std::vector<Port> read_named_ports(api::corev1::Pod pod) {
  std::vector<Port> out;
  const auto add = [&out](api::corev1::Container container) {
    for (const auto port : container.ports())
      if (const auto number = static_cast<int>(port.container_port()); !port.name().empty())
        out.push_back({protocol_number(port.protocol()), number, number, std::string(port.name())});
  };
  for (const auto container : pod.spec().containers()) add(container);
  for (const auto container : pod.spec().init_containers())
    if (api::is_sidecar(container)) add(container);
  return out;
}

int protocol_number(api::Enum<api::corev1::Protocol> protocol) {
  if (protocol == api::corev1::Protocol::kUdp) return IPPROTO_UDP;
  return protocol == api::corev1::Protocol::kSctp ? IPPROTO_SCTP : IPPROTO_TCP;
}

Policy read_closed_policy(const api::Object& object) {
  const auto spec = networkingv1::NetworkPolicy(object).spec();
  Policy out;
  if (const auto pods = spec.pod_selector()) out.pods = selector_of(pods);
  if (spec.policy_types().contains(networkingv1::PolicyType::kIngress)) out.ingress.emplace();
  if (spec.policy_types().contains(networkingv1::PolicyType::kEgress)) out.egress.emplace();
  return out;
}

Result<Policy> read_policy(const api::Object& object) {
  Policy out = read_closed_policy(object);
  const auto spec = networkingv1::NetworkPolicy(object).spec();
  const std::string ns(object.ns());
  if (out.ingress)
    for (const auto rule : spec.ingress()) out.ingress->push_back(read_rule(rule.from(), rule.ports(), ns));
  if (out.egress)
    for (const auto rule : spec.egress()) out.egress->push_back(read_rule(rule.to(), rule.ports(), ns));
  MK_ASSIGN(out.cost, cost_of(out));
  return out;
}

}  // namespace mk::policyrules
