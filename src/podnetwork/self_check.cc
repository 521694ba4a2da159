#include "self_check.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>

#include "check_report.h"
#include "mk/api/overlay_ports.h"
#include "mk/base/sys.h"
#include "mk/netlink/sysctl.h"
#include "pod_link.h"
#include "probes.h"
#include "wireguard.h"

namespace mk::podnetwork {
namespace {

constexpr int kCheckPort = 8080, kApiServicePort = 443, kDnsPort = 53;

// A network namespace that is connected like a pod's while this object lives.
class CheckSandbox {
 public:
  explicit CheckSandbox(const char* id) : id_(id) {}
  ~CheckSandbox() {
    if (auto netlink = Netlink::open(); netlink.ok())
      (void)disconnect_pod(*netlink, id_);  // or it ends with us
  }
  CheckSandbox(const CheckSandbox&) = delete;
  CheckSandbox& operator=(const CheckSandbox&) = delete;

  Result<void> connect(const RoutedNetwork::Plan& plan, const std::vector<IpAddress>& addresses) {
    MK_ASSIGN(namespace_, NetworkNamespace::create());
    MK_TRY(in_network_namespace(namespace_.path(), [this] {
      can_ping_ =
          netlink::write_sysctl("net/ipv4/ping_group_range", fmt::format("{0} {0}", ::getegid())).ok();
    }));
    return connect_pod(plan, addresses, id_, namespace_.path());
  }

  template <class T>
  Result<T> inside(const std::function<Result<T>()>& work) const {
    Result<T> out = Error(Reason::kInternalError, "cannot enter the network namespace");
    MK_TRY(in_network_namespace(namespace_.path(), [&] { out = work(); }));
    return out;
  }

  Result<std::vector<bool>> probe(const std::vector<NetworkProbe>& probes) const {
    return inside<std::vector<bool>>([&probes] { return run_probes(probes); });
  }

  bool can_ping() const { return can_ping_; }  // not with a read-only /proc/sys

 private:
  std::string id_;
  NetworkNamespace namespace_;
  bool can_ping_ = false;
};

// The traffic that arrives from a node, as this host's firewall sees it.
firewall::Traffic traffic_from(const SelfCheck& check, const PeerNode& peer, const IpRange& pods,
                               bool is_encrypted) {
  using Kind = firewall::Traffic::Kind;
  const IpFamily outer = check.plan.outer.family();
  const std::string address = tunnel_addresses(peer, outer).front().str();
  if (is_encrypted) return {Kind::kTunnel, outer, address, wireguard_port(check.plan)};
  auto netlink = Netlink::open();
  const auto routes = netlink.ok() ? netlink->neighbor_routes(pods.family()) : std::vector<RouteInfo>();
  if (std::ranges::any_of(routes,
                          [&pods](const RouteInfo& route) { return route.destination == pods.network(); }))
    return {Kind::kRoutedFromNode, pods.family(), pods.network().str()};
  return {Kind::kTunnel, outer, address, api::kVxlanPort};
}

struct NodeUnderCheck {
  NodeResult result;
  IpAddress bridge;
  int kubelet_port = 0;
};

std::vector<NodeUnderCheck> nodes_under_check(const SelfCheck& check) {
  std::vector<NodeUnderCheck> out;
  for (const auto* peers : {&check.plain, &check.encrypted}) {
    for (const PeerNode& peer : *peers) {
      const auto port = check.targets.kubelet_ports.find(peer.name);
      if (port == check.targets.kubelet_ports.end()) continue;
      for (const auto& ranges : check.plan.ranges)
        if (const IpRange* pods = of_family(peer.pods, ranges.family()))
          out.push_back({{peer.name, traffic_from(check, peer, *pods, peers == &check.encrypted)},
                         pods->at(1),
                         port->second});
    }
  }
  return out;
}

// A node that does not answer a ping may still be reachable, so its kubelet is tried next.
Result<void> probe_kubelets(const CheckSandbox& client, std::vector<NodeUnderCheck>& nodes) {
  std::vector<NetworkProbe> probes;
  for (const auto& node : nodes)
    if (!node.result.is_reached)
      probes.push_back({NetworkProbe::Kind::kConnect, node.bridge, node.kubelet_port});
  MK_ASSIGN(const std::vector<bool> answers, client.probe(probes));
  auto answer = answers.begin();
  for (auto& node : nodes)
    if (!node.result.is_reached) node.result.is_reached = *answer++;
  return ok();
}

Result<CheckResults> probe_all(const SelfCheck& check, const CheckSandbox& client) {
  using enum NetworkProbe::Kind;
  CheckResults out;
  std::vector<NetworkProbe> probes;
  const auto add = [&](std::vector<AddressResult>& results, NetworkProbe probe) {
    if (of_family(check.plan.ranges, probe.address.family()) == nullptr) return;
    results.push_back({probe.address});
    probes.push_back(std::move(probe));
  };
  for (const IpAddress& address : check.addresses[1]) add(out.pods, {kConnect, address, kCheckPort});
  for (const IpAddress& address : check.targets.dns)
    add(out.dns, {kDnsQuery, address, kDnsPort, check.targets.dns_name});
  for (const IpAddress& address : check.targets.api) add(out.api, {kConnect, address, kApiServicePort});
  std::vector<NodeUnderCheck> nodes = nodes_under_check(check);
  const std::size_t pinged = client.can_ping() ? nodes.size() : 0;
  for (std::size_t i = 0; i < pinged; ++i)
    for (const int size : {0, check.plan.tunnel_mtu}) probes.push_back({kPing, nodes[i].bridge, 0, "", size});

  MK_ASSIGN(const std::vector<bool> answers, client.probe(probes));
  auto answer = answers.begin();
  for (auto* results : {&out.pods, &out.dns, &out.api})
    for (AddressResult& result : *results) result.is_reached = *answer++;
  for (std::size_t i = 0; i < pinged; ++i) {
    const bool small = *answer++, full = *answer++;
    nodes[i].result.is_reached = small || full;
    if (small || full) nodes[i].result.passes_full_size = full;
  }
  MK_TRY(probe_kubelets(client, nodes));
  out.relay = check.relaying.relay();
  for (auto& node : nodes) {
    node.result.is_relayed = check.relaying.relayed().contains(node.result.name);
    node.result.lacks_handshake = check.relaying.is_silent(node.result.name);
    out.nodes.push_back(std::move(node.result));
  }
  return out;
}

}  // namespace

Result<NetworkVerdict> run_self_check(const SelfCheck& check) {
  CheckSandbox client(kCheckSandboxes[0]), server(kCheckSandboxes[1]);
  MK_TRY(client.connect(check.plan, check.addresses[0]));
  MK_TRY(server.connect(check.plan, check.addresses[1]));
  std::vector<UniqueFd> listeners;
  for (const IpAddress& address : check.addresses[1]) {
    MK_ASSIGN(UniqueFd listener,
              server.inside<UniqueFd>([&address] { return listen_for_probes(address, kCheckPort); }));
    listeners.push_back(std::move(listener));
  }
  MK_ASSIGN(const CheckResults results, probe_all(check, client));
  return verdict_of(results, check.plan, diagnose_on_this_host);
}

Result<NetworkVerdict> check_foreign_proxy(const NetworkCheckTargets& targets) {
  CheckResults results;
  std::vector<NetworkProbe> probes;
  probes.reserve(targets.dns.size() + targets.api.size());
  for (const IpAddress& address : targets.dns)
    probes.push_back({NetworkProbe::Kind::kDnsQuery, address, kDnsPort, targets.dns_name});
  for (const IpAddress& address : targets.api)
    probes.push_back({NetworkProbe::Kind::kConnect, address, kApiServicePort});
  MK_ASSIGN(const std::vector<bool> answers, run_probes(probes));
  for (std::size_t i = 0; i < probes.size(); ++i)
    (i < targets.dns.size() ? results.dns : results.api).push_back({probes[i].address, answers[i]});
  return foreign_proxy_verdict(results);
}

}  // namespace mk::podnetwork
