#include "check_report.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "mk/api/node_annotations.h"
#include "mk/base/strings.h"
#include "mk/firewall/interfaces.h"
#include "mk/firewall/iptables.h"

namespace mk::podnetwork {
namespace {

using TrafficKind = firewall::Traffic::Kind;

// Collects the failures, in the order in which they should be repaired.
class FailureReport {
 public:
  explicit FailureReport(const Diagnoser& diagnose) : diagnose_(diagnose) {}

  void add(const char* reason, const std::string& symptom, const std::string& cause) {
    if (reason_.empty()) reason_ = reason;
    clauses_.push_back(symptom + ": " + cause);
  }

  // `other_cause` applies if no chain of the host's firewall can deny the traffic.
  void add(const char* reason, const std::string& symptom, const firewall::Traffic& traffic,
           const std::string& other_cause) {
    const auto found = diagnose_(traffic);
    add(reason, symptom, found ? found->cause : other_cause);
    if (found && std::ranges::find(commands_, found->command) == commands_.end())
      commands_.push_back(found->command);
  }

  bool empty() const { return reason_.empty(); }

  NetworkVerdict verdict() const {
    NetworkVerdict out{NetworkVerdict::Status::kFailed, reason_, join(clauses_, "; ")};
    for (const std::string& each : commands_) out.remedy.push_back({AdviceStep::Kind::kMachine, each});
    out.cause = out.message;
    if (!commands_.empty()) out.message += std::string(api::kRemedyMark) + join(commands_, " && ");
    return out;
  }

 private:
  const Diagnoser& diagnose_;
  std::string reason_;
  std::vector<std::string> clauses_, commands_;
};

const AddressResult* first_unreached(const std::vector<AddressResult>& results) {
  const auto found = std::ranges::find(results, false, &AddressResult::is_reached);
  return found == results.end() ? nullptr : &*found;
}

// "node a", "nodes a, b, c and 2 more".
std::string names_of(const std::vector<NodeResult>& nodes) {
  constexpr std::size_t kNamed = 3;
  std::set<std::string> all;
  for (const NodeResult& node : nodes) all.insert(node.name);
  std::vector<std::string> named(all.begin(), all.end());
  named.resize(std::min(named.size(), kNamed));
  return fmt::format("node{} {}{}", all.size() == 1 ? "" : "s", join(named, ", "),
                     all.size() > kNamed ? fmt::format(" and {} more", all.size() - kNamed) : "");
}

template <class Predicate>
std::vector<NodeResult> nodes_where(std::vector<NodeResult> nodes, Predicate holds) {
  std::erase_if(nodes, std::not_fn(holds));
  return nodes;
}

void add_node_failures(const CheckResults& results, const RoutedNetwork::Plan& plan, FailureReport& report) {
  auto lost = nodes_where(results.nodes, [](const NodeResult& node) { return !node.is_reached; });
  const auto relayed = nodes_where(lost, std::mem_fn(&NodeResult::is_relayed));
  std::erase_if(lost, std::mem_fn(&NodeResult::is_relayed));
  if (!lost.empty()) {
    const firewall::Traffic& inbound = lost.front().inbound;
    const std::string symptom = "pods cannot reach " + names_of(lost);
    std::string elsewhere =
        inbound.kind == TrafficKind::kTunnel
            ? fmt::format("that node's firewall or the network may block UDP port {}", inbound.port)
            : "that node's firewall or the network may drop packets with pod addresses";
    if (lost.front().lacks_handshake && results.relay.empty() && !plan.relays)
      elsewhere += ", or both nodes may be behind NAT, which needs --flannel-external-ip on the servers";
    if (!plan.has_vxlan && inbound.kind == TrafficKind::kTunnel)
      report.add("NodeUnreachable", symptom,
                 "this kernel has no VXLAN, so nodes need host-gw and one shared network");
    else if (lost.size() + relayed.size() < results.nodes.size())  // this host admits the others
      report.add("NodeUnreachable", symptom, elsewhere);
    else
      report.add("NodeUnreachable", symptom, inbound, elsewhere);
  }
  if (!relayed.empty())
    report.add("NodeUnreachable",
               fmt::format("pods cannot reach {} directly or through the relay {}", names_of(relayed),
                           results.relay),
               fmt::format("one of the nodes may not reach the relay, or the relay's firewall may not "
                           "forward from {0} to {0}",
                           firewall::kWireGuardDevice));
  const auto narrow =
      nodes_where(results.nodes, [](const NodeResult& node) { return node.passes_full_size == false; });
  if (!narrow.empty())
    report.add(
        "LargePacketsLost",
        fmt::format("packets of {} bytes do not pass between pods and {}", plan.tunnel_mtu, names_of(narrow)),
        fmt::format("the path has a smaller MTU than {}; lower the MTU of that interface on the nodes, and "
                    "restart mk and the pods",
                    plan.device));
}

std::string what_passed(const CheckResults& results) {
  std::vector<std::string> parts{"another pod"};
  if (!results.dns.empty()) parts.emplace_back("cluster DNS");
  if (!results.api.empty()) parts.emplace_back("the Service kubernetes");
  const auto sized =
      nodes_where(results.nodes, [](const NodeResult& node) { return node.passes_full_size.has_value(); });
  if (!results.nodes.empty())
    parts.push_back(names_of(results.nodes) +
                    (sized.size() == results.nodes.size() ? ", also with full-size packets" : ""));
  const auto relayed = nodes_where(results.nodes, std::mem_fn(&NodeResult::is_relayed));
  return "a pod reached " + join(parts, ", ") +
         (relayed.empty() ? ""
                          : fmt::format("; {} relays the traffic to {}", results.relay, names_of(relayed)));
}

}  // namespace

std::optional<firewall::Diagnosis> diagnose_on_this_host(const firewall::Traffic& traffic) {
  const std::string saved = firewall::save_rules(traffic.family).value_or("");
  return firewall::diagnose(firewall::read_host_firewall(traffic.family, saved), traffic);
}

NetworkVerdict verdict_of(const CheckResults& results, const RoutedNetwork::Plan& plan,
                          const Diagnoser& diagnose) {
  FailureReport report(diagnose);
  const AddressResult* pod = first_unreached(results.pods);
  if (pod != nullptr)
    report.add("PodUnreachable", "pods cannot reach other pods",
               {TrafficKind::kForwardedFromPods, pod->address.family()},
               "the host may not forward packets, or a routing rule or a VPN may claim the pod range");
  const AddressResult* dns = first_unreached(results.dns);
  if (dns != nullptr)
    report.add("DNSUnreachable", "pods get no answer from cluster DNS at " + dns->address.str(),
               {TrafficKind::kFromPodsToNode, dns->address.family()},
               "mk's log may name a failure of DNS or of Service rules");
  // Other failures imply these two, and have the better diagnosis.
  if (const AddressResult* api = first_unreached(results.api); api != nullptr && report.empty())
    report.add("ServiceUnreachable", "pods cannot reach the Service kubernetes at " + api->address.str(),
               "this node may not reach the advertised addresses of the servers");
  if (pod == nullptr) add_node_failures(results, plan, report);
  if (!report.empty()) return report.verdict();
  return {NetworkVerdict::Status::kPassed, "NetworkCheckPassed", what_passed(results)};
}

NetworkVerdict foreign_proxy_verdict(const CheckResults& results) {
  if (const AddressResult* api = first_unreached(results.api))
    return {
        NetworkVerdict::Status::kFailed, "ServiceUnreachable",
        "this node cannot reach the Service kubernetes at " + api->address.str() +
            ": with --disable-kube-proxy another program must implement Services; install one and give it "
            "a server's address, or remove the setting from the servers and restart all nodes"};
  if (const AddressResult* dns = first_unreached(results.dns))
    return {NetworkVerdict::Status::kFailed, "DNSUnreachable",
            "this node gets no answer from cluster DNS at " + dns->address.str() +
                ": the Service kube-dns may have no endpoints, or a firewall may block their port"};
  if (results.api.empty())
    return {NetworkVerdict::Status::kError, "NotChecked", "the Service kubernetes is missing"};
  return {NetworkVerdict::Status::kPassed, "NetworkCheckPassed",
          std::string("this node reached ") + (results.dns.empty() ? "" : "cluster DNS and ") +
              "the Service kubernetes through another program's proxy; mk does not check the network of CNI "
              "plugins"};
}

}  // namespace mk::podnetwork
