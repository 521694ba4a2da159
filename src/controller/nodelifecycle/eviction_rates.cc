#include "nodelifecycle/eviction_rates.h"

#include "kit/objects.h"
#include "nodelifecycle/node_health.h"

namespace mk::controller {
namespace {

constexpr int kUnhealthyZoneMinimum = 3;  // nodes that are not Ready

struct NodeCounts {
  int all = 0, ready = 0, unreachable = 0, reachable_servers = 0;

  void add(const NodeSummary& node) {
    ++all;
    if (node.readiness == NodeReadiness::kReady) ++ready;
    if (node.readiness == NodeReadiness::kUnreachable)
      ++unreachable;
    else if (node.control_plane)
      ++reachable_servers;
  }
};

// True when the fault is more likely the control plane's than the nodes'. Kubernetes asks only whether no
// node is Ready. But a server's own node reports without the network, so it proves nothing when all others
// are silent. A single silent node is no such pattern, and its pods move as in Kubernetes. A leader
// whose quorum includes another machine, such as a witness, has shown that its network works.
bool is_cut_off(const NodeCounts& cluster, bool has_other_voters) {
  if (cluster.all > 0 && cluster.ready == 0) return true;
  return !has_other_voters && cluster.unreachable >= 2 && cluster.unreachable == cluster.all - 1 &&
         cluster.reachable_servers == 1;
}

// A zone without any Ready node is taken as lost, and is evacuated at the normal rate.
double zone_rate(const NodeCounts& zone, const NodeEvictionOptions& options) {
  const int unhealthy = zone.all - zone.ready;
  const bool partly_disrupted = zone.ready > 0 && unhealthy >= kUnhealthyZoneMinimum &&
                                static_cast<double>(unhealthy) / zone.all >= options.unhealthy_zone_threshold;
  if (!partly_disrupted) return options.rate;
  return zone.all > options.large_zone_threshold ? options.secondary_rate : 0;
}

}  // namespace

NodeSummary summarize_node(const api::Object& node) {
  const auto labels = corev1::Node(node).metadata().labels();
  const auto topology = [&](const std::string& name) {
    const std::string deprecated = "failure-domain.beta.kubernetes.io/" + name;
    return std::string(
        node.label(labels.contains(deprecated) ? deprecated : "topology.kubernetes.io/" + name));
  };
  NodeSummary out;
  const std::string region = topology("region"), zone = topology("zone");
  if (!region.empty() || !zone.empty()) out.zone = region + ":" + zone;
  const auto condition =
      api::condition_of(corev1::Node(node).status().conditions(), corev1::NodeConditionType::kReady);
  const auto status = condition.status();
  if (status != corev1::ConditionStatus::kTrue)
    out.readiness =
        status == corev1::ConditionStatus::kUnknown ? NodeReadiness::kUnreachable : NodeReadiness::kNotReady;
  out.excluded = labels.contains("node.kubernetes.io/exclude-disruption");
  out.control_plane = labels.contains("node-role.kubernetes.io/control-plane");
  out.evicting = node_health::eviction_of(node) == node_health::Eviction::kAllowed;
  return out;
}

std::map<std::string, double> eviction_rates(const std::vector<NodeSummary>& nodes,
                                             const NodeEvictionOptions& options, bool has_other_voters) {
  NodeCounts cluster;
  std::map<std::string, NodeCounts> zones;
  for (const auto& node : nodes) {
    NodeCounts& zone = zones[node.zone];
    if (node.excluded) continue;
    zone.add(node);
    cluster.add(node);
  }
  std::map<std::string, double> out;
  for (const auto& [name, zone] : zones)
    out[name] = is_cut_off(cluster, has_other_voters) ? 0 : zone_rate(zone, options);
  return out;
}

}  // namespace mk::controller
