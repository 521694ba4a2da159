#include "policy.h"

#include <netinet/in.h>

#include <algorithm>
#include <set>

namespace mk::networkpolicy {
namespace {

constexpr std::size_t kExceptionsPerRule = 16, kPeersMax = 4096, kPairsMax = 16384, kPodSetsMax = 512;

// The API server lets no malformed selector in; should one be there, it selects nothing.
api::LabelSelector selector_of(const api::Json* json) {
  auto read = api::LabelSelector::from_json(json);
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

void add_block(const api::Json& block, std::vector<Peer>& out) {
  const auto range = IpRange::parse(api::str(block, "cidr"));
  std::set<IpRange> except;
  for (const auto& text : api::strings(block, "except"))
    if (const auto each = IpRange::parse(text)) except.insert(each->network());
  if (range) add_range(*range, {except.begin(), except.end()}, out);
}

Peer read_pod_peer(const api::Json& peer, const std::string& ns) {
  PodSelector out;
  const auto* namespaces = api::find(peer, "namespaceSelector");
  const auto* pods = api::find(peer, "podSelector");
  if (namespaces == nullptr) out.ns = ns;
  if (namespaces != nullptr) out.namespaces = selector_of(namespaces);
  if (pods != nullptr) out.pods = selector_of(pods);  // absent: all of those namespaces
  return Peer{std::move(out), {}, {}};
}

Port read_port(const api::Json& port) {
  Port out;
  out.protocol = protocol_number(api::str(port, "protocol"));
  out.name = api::str(port, "port");
  out.first = static_cast<int>(api::num(port, "port"));
  out.last = static_cast<int>(api::num(port, "endPort", out.first));
  if (out.name.empty() && out.first == 0) out.last = 65535;  // the whole protocol
  return out;
}

std::vector<Rule> read_rules(const api::JsonArray& rules, const char* peers, const std::string& ns) {
  std::vector<Rule> out;
  for (const auto& json : rules) {
    Rule rule;
    const auto& others = api::list(json, peers);
    rule.anybody = others.empty();
    for (const auto& other : others) {
      if (const auto* block = api::find(other, "ipBlock")) {
        add_block(*block, rule.peers);
      } else {
        rule.peers.push_back(read_pod_peer(other, ns));
      }
    }
    for (const auto& port : api::list(json, "ports")) rule.ports.push_back(read_port(port));
    out.push_back(std::move(rule));
  }
  return out;
}

// Each pair of a peer and a port becomes up to two rules. Each distinct selector and named port becomes a
// set with up to one element for each pod of the cluster.
Result<void> check_size(const Policy& policy) {
  std::size_t peers = 0, pairs = 0;
  std::set<std::string> pod_sets;
  for (const auto* rules : {&policy.ingress, &policy.egress}) {
    if (!*rules) continue;
    for (const Rule& rule : **rules) {
      peers += rule.peers.size();
      pairs += std::max<std::size_t>(rule.peers.size(), 1) * std::max<std::size_t>(rule.ports.size(), 1);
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
  if (pairs > kPairsMax) return beyond(kPairsMax, "pairs of a peer and a port");
  if (pod_sets.size() > kPodSetsMax) return beyond(kPodSetsMax, "distinct selectors and named ports");
  return ok();
}

}  // namespace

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

int protocol_number(std::string_view name) {
  if (name == "UDP") return IPPROTO_UDP;
  return name == "SCTP" ? IPPROTO_SCTP : IPPROTO_TCP;
}

Policy read_closed_policy(const api::Object& object) {
  const api::Json& json = object.json();
  Policy out;
  if (const auto* pods = api::find(json, "spec.podSelector")) out.pods = selector_of(pods);
  for (const auto& type : api::strings(json, "spec.policyTypes")) {
    if (type == "Ingress") out.ingress.emplace();
    if (type == "Egress") out.egress.emplace();
  }
  return out;
}

Result<Policy> read_policy(const api::Object& object) {
  Policy out = read_closed_policy(object);
  const std::string ns(object.ns());
  if (out.ingress) out.ingress = read_rules(api::list(object.json(), "spec.ingress"), "from", ns);
  if (out.egress) out.egress = read_rules(api::list(object.json(), "spec.egress"), "to", ns);
  MK_TRY(check_size(out));
  return out;
}

}  // namespace mk::networkpolicy
