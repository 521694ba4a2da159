// Applies the policies, as the nodes read them, to the two ends of a connection.

#include <fmt/format.h>
#include <netinet/in.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "mk/api/any_object.h"
#include "mk/api/nodes.h"
#include "mk/base/strings.h"
#include "mk/compat/traefik.h"
#include "mk/doctor/verdicts.h"
#include "policies.h"

namespace mk::doctor {
namespace {

using policyrules::Peer;
using policyrules::Policy;
using policyrules::Port;
using policyrules::Rule;
using Ports = std::vector<Port>;
using Direction = std::optional<std::vector<Rule>> Policy::*;

constexpr int kLastPort = 65535;
constexpr const char* kNameLabel = "kubernetes.io/metadata.name";

Ports all_ports() {
  return {{IPPROTO_TCP, 0, kLastPort, ""}, {IPPROTO_UDP, 0, kLastPort, ""}, {IPPROTO_SCTP, 0, kLastPort, ""}};
}

// The result is sorted, and none of its ranges touches another.
Ports common_ports(const Ports& some, const Ports& others) {
  Ports found;
  const auto merge = [](Ports ports) {
    std::ranges::sort(ports, {}, [](const Port& each) { return std::pair(each.protocol, each.first); });
    Ports out;
    for (const Port& each : ports)
      if (!out.empty() && out.back().protocol == each.protocol && each.first <= out.back().last + 1)
        out.back().last = std::max(out.back().last, each.last);
      else
        out.push_back({each.protocol, each.first, each.last, ""});
    return out;
  };
  const Ports left = merge(some);
  const Ports right = merge(others);
  for (auto one = left.begin(), other = right.begin(); one != left.end() && other != right.end();) {
    const Port both{one->protocol, std::max(one->first, other->first), std::min(one->last, other->last), ""};
    if (one->protocol == other->protocol && both.first <= both.last) found.push_back(both);
    ++(std::pair(one->protocol, one->last) < std::pair(other->protocol, other->last) ? one : other);
  }
  return found;
}

std::string ranges_of_ports(const Ports& ports) {
  if (ports == all_ports()) return "all";
  std::vector<std::string> out;
  for (const Port& each : ports) {
    const char* above_tcp = each.protocol == IPPROTO_UDP ? "UDP" : "SCTP";
    const char* protocol = each.protocol == IPPROTO_TCP ? "TCP" : above_tcp;
    out.push_back(each.first == each.last
                      ? fmt::format("{}/{}", each.first, protocol)
                      : fmt::format("{}-{}/{}", std::max(each.first, 1), each.last, protocol));
  }
  return join(out, ", ");
}

// One end of a connection. A pod on the host's network counts as its node.
struct End {
  enum class Kind : std::uint8_t { kPod, kHost, kGateway, kOutside };
  Kind kind = Kind::kOutside;
  Object pod = {};
  std::string name = {}, node = {};
  std::vector<IpAddress> addresses = {};
  std::vector<IpAddress> tunnels = {};  // A host may connect from these too.
  std::string block = {};               // The ipBlock that an end outside stands for, as Peer::str() has it.
};

class Connections {
 public:
  explicit Connections(const Cluster& cluster) : cluster_(cluster) {
    std::vector<Object> slices;
    for (const Object& each : cluster.in_namespace("slices", api::kGatewayNamespace))
      if (each.label("kubernetes.io/service-name") == api::kGatewayService) slices.push_back(each);
    gateways_ = api::gateway_endpoints(slices);
    for (const Object& each : cluster.all("networkpolicies")) {
      Space& space = spaces_[std::string(each.ns())];
      space.policies.push_back(
          policyrules::read_policy(each).value_or(policyrules::read_closed_policy(each)));
      space.cost += space.policies.back().cost;
    }
  }

  End end_of(const Object& object) const {
    const corev1::Pod pod(object);
    End out = pod.spec().host_network() ? host(pod.spec().node_name()) : End{End::Kind::kPod};
    out.pod = object;
    out.name = object.name();
    out.node = pod.spec().node_name();
    for (const auto each : pod.status().pod_ips())
      if (const auto address = IpAddress::parse(each.ip())) out.addresses.push_back(*address);
    return out;
  }

  const char* state_of(const End& end) const {
    if (end.kind == End::Kind::kHost) return "host network";
    if (!cluster_.has("networkpolicies")) return "unknown";
    if (ignores_policies(cluster_, end.pod)) return "not enforced";
    return policies_of(end, &Policy::ingress).empty() ? "open" : "guarded";
  }

  // All but pods: the gateways, the nodes, the blocks that the pod's rules name, and any other address.
  std::vector<End> surroundings(const End& end, Direction direction) const {
    std::vector<End> out;
    out.reserve(gateways_.size());
    for (const api::GatewayEndpoint& each : gateways_)
      out.push_back({.kind = End::Kind::kGateway,
                     .name = fmt::format("the gateway at {}", each.address.str()),
                     .node = each.node,
                     .addresses = direction == &Policy::ingress ? policyrules::gateway_addresses(each)
                                                                : std::vector{each.address},
                     .tunnels = each.bridge ? std::vector{*each.bridge} : std::vector<IpAddress>()});
    if (gateways_.empty() && cluster_.is_narrowed) out.push_back({End::Kind::kGateway, {}, "the gateway"});
    for (const Object& each : cluster_.all("nodes")) out.push_back(host(each.name()));
    if (!cluster_.has("nodes")) {
      End& own = out.emplace_back(host(end.node));
      if (const auto address = IpAddress::parse(corev1::Pod(end.pod).status().host_ip()))
        own.addresses.push_back(*address);
    }
    Names blocks;
    for (const Policy* policy : policies_of(end, direction))
      for (const Rule& rule : *(policy->*direction))
        for (const Peer& peer : rule.peers)
          if (!peer.pods && blocks.insert(peer.str()).second)
            out.push_back({.name = peer.except.empty() ? peer.range.str() : peer.str(), .block = peer.str()});
    out.push_back({.name = "any other address"});
    return out;
  }

  // The result is null if no port is open. A doubt counts first against the connection, and then for it.
  api::Json judge(const End& from, const End& to, const End& peer) {
    std::string texts[2];
    cause_.clear();
    for (const bool assumed : {false, true}) {
      assumed_ = assumed;
      Ports open = common_ports(allowed(from, &Policy::egress, to), allowed(to, &Policy::ingress, from));
      if (to.kind == End::Kind::kGateway)
        open = common_ports(open, {{IPPROTO_TCP, 80, 80, ""}, {IPPROTO_TCP, 443, 443, ""}});
      texts[assumed ? 1 : 0] = ranges_of_ports(open);
    }
    if (texts[1].empty()) return nullptr;
    api::JsonObject out{{"name", peer.name}, {"ports", texts[0]}};
    if (peer.pod) out["namespace"] = api::text(peer.pod.ns());
    if (texts[0] != texts[1]) out.insert({{"unknownPorts", texts[1]}, {"cause", cause_}});
    return out;
  }

 private:
  struct Space {
    std::vector<Policy> policies;
    std::size_t cost = 0;
  };

  End host(std::string_view name) const {
    End out{End::Kind::kHost, {}, fmt::format("node {}", name), std::string(name)};
    const Object& node = cluster_.find("nodes", "", name);
    if (!node) return out;
    for (const auto each : corev1::Node(node).status().addresses())
      if (const auto address = IpAddress::parse(each.address());
          address && each.type() == corev1::NodeAddressType::kInternalIp)
        out.addresses.push_back(*address);
    for (const IpRange& range : api::pod_ranges(corev1::Node(node))) out.tunnels.push_back(range.address);
    return out;
  }

  std::vector<const Policy*> policies_of(const End& end, Direction direction) const {
    std::vector<const Policy*> out;
    if (end.kind != End::Kind::kPod || ignores_policies(cluster_, end.pod)) return out;
    if (const auto space = spaces_.find(end.pod.ns()); space != spaces_.end())
      for (const Policy& each : space->second.policies)
        if (each.*direction && each.pods.matches(end.pod)) out.push_back(&each);
    return out;
  }

  bool assume(const char* cause) {
    cause_ = cause;
    return assumed_;
  }

  bool selects(const policyrules::PodSelector& selector, std::string_view ns, const api::JsonObject& labels) {
    const Object& space = cluster_.find("namespaces", "", ns);
    api::JsonObject known = space ? api::to_json_object(api::metadata_of(space).labels()) : api::JsonObject();
    known[kNameLabel] = api::text(ns);
    const bool needs_labels = std::ranges::any_of(selector.namespaces.requirements(),
                                                  [](const auto& each) { return each.key != kNameLabel; });
    if (!space && needs_labels)
      return selector.pods.matches(labels) && assume("you may not read the labels of namespaces");
    return selector.matches(ns, &known, labels);
  }

  bool names_gateway(const Peer& peer, const End& own, const End& gateway, bool is_source) {
    const char* unread = "you may not read the gateway's addresses";
    if (!peer.pods) return gateway.addresses.empty() ? assume(unread) : peer.has_any(gateway.addresses);
    // With CNI plugins, a gateway has no address of its own that another node could know it by.
    if (is_source && !gateway.node.empty() && gateway.tunnels.empty() && gateway.node != own.node)
      return false;
    return selects(*peer.pods, api::kGatewayNamespace, gateway_labels_);
  }

  bool names(const Peer& peer, const End& own, const End& other, bool is_source) {
    if (other.kind == End::Kind::kGateway) return names_gateway(peer, own, other, is_source);
    if (peer.pods)
      return other.kind == End::Kind::kPod &&
             selects(*peer.pods, other.pod.ns(), api::to_json_object(api::metadata_of(other.pod).labels()));
    if (other.kind == End::Kind::kOutside) return other.block == peer.str();
    const bool has_address = peer.has_any(other.addresses);
    if (other.kind == End::Kind::kHost && is_source &&
        (other.tunnels.empty() || has_address != peer.has_any(other.tunnels)))
      return assume("a node connects from its own address or from that of its tunnel");
    return has_address;
  }

  static void add_ports(const Rule& rule, const End& target, Ports& out) {
    if (rule.ports.empty()) std::ranges::copy(all_ports(), std::back_inserter(out));
    const Ports named = target.kind == End::Kind::kPod ? policyrules::read_named_ports(target.pod) : Ports();
    std::ranges::copy_if(rule.ports, std::back_inserter(out), [](auto& each) { return each.name.empty(); });
    for (const Port& each : named)
      if (rule.opens(each.protocol, each.first, named)) out.push_back(each);
    if (target.kind != End::Kind::kGateway) return;
    for (const auto& [port, alias] : compat::traefik_pod_ports())
      if (rule.opens(IPPROTO_TCP, alias, {{IPPROTO_TCP, alias, alias, port == 80 ? "web" : "websecure"}}))
        out.push_back({IPPROTO_TCP, port, port, ""});
  }

  // What the policies of `own` allow in that direction.
  Ports allowed(const End& own, Direction direction, const End& other) {
    const bool is_ingress = direction == &Policy::ingress;
    if (is_ingress && other.kind == End::Kind::kHost && other.node == own.node) return all_ports();
    if (own.kind == End::Kind::kPod && !cluster_.has("networkpolicies"))
      return assume("you may not list NetworkPolicies") ? all_ports() : Ports();
    const auto policies = policies_of(own, direction);
    if (policies.empty()) return all_ports();
    if (spaces_.find(own.pod.ns())->second.cost > policyrules::kPolicyShare &&
        !assume("the policies of the namespace exceed its share, so some of them allow nothing"))
      return {};
    Ports out;
    for (const Policy* policy : policies)
      for (const Rule& rule : *(policy->*direction))
        if (rule.anybody || std::ranges::any_of(rule.peers, [&](const Peer& peer) {
              return names(peer, own, other, is_ingress);
            }))
          add_ports(rule, is_ingress ? own : other, out);
    return out;
  }

  const Cluster& cluster_;
  const api::JsonObject gateway_labels_ = policyrules::gateway_labels(compat::traefik_pod_labels());
  std::vector<api::GatewayEndpoint> gateways_;
  std::map<std::string, Space, std::less<>> spaces_;
  bool assumed_ = false;
  std::string cause_;
};

api::JsonArray peers_of(Connections& connections, const End& own, Direction direction,
                        std::vector<End> ends) {
  std::ranges::move(connections.surroundings(own, direction), std::back_inserter(ends));
  api::JsonArray out;
  for (const End& each : ends) {
    if (each.pod && each.pod.key() == own.pod.key()) continue;
    api::Json verdict = direction == &Policy::ingress ? connections.judge(each, own, each)
                                                      : connections.judge(own, each, each);
    if (!verdict.is_null()) out.push_back(std::move(verdict));
  }
  return out;
}

}  // namespace

api::Json connections_of(const Cluster& cluster, std::string_view ns, std::string_view name) {
  Connections connections(cluster);
  std::vector<End> ends;
  api::JsonArray pods;
  for (const Object& each : cluster.all("pods")) {
    if (api::has_ended(each)) continue;
    const End& end = ends.emplace_back(connections.end_of(each));
    pods.emplace_back(api::JsonObject{
        {"namespace", api::text(each.ns())}, {"name", end.name}, {"state", connections.state_of(end)}});
  }
  std::vector<std::string> unknown;
  for (const char* each : {"pods", "networkpolicies", "nodes"})
    if (!cluster.has(each)) unknown.emplace_back(each);
  if (cluster.is_narrowed && !cluster.has("namespaces")) unknown.emplace_back("the pods of other namespaces");
  api::JsonObject out{{"pods", std::move(pods)}, {"unknown", api::texts(unknown)}};
  for (const End& own : ends)
    if (own.pod.ns() == ns && own.name == name) {
      out["ingress"] = peers_of(connections, own, &Policy::ingress, ends);
      out["egress"] = peers_of(connections, own, &Policy::egress, ends);
    }
  return out;
}

}  // namespace mk::doctor
