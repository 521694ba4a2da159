#include <algorithm>
#include <cmath>
#include <limits>

#include "plugins/plugins.h"

namespace mk::scheduler::plugins {
namespace {

constexpr char kPodTopologySpread[] = "PodTopologySpread";
constexpr char kHostname[] = "kubernetes.io/hostname";
constexpr char kZone[] = "topology.kubernetes.io/zone";

struct HardSpread {
  const SpreadConstraint* constraint = nullptr;
  CountsPtr pods;
  int self = 0;                     // 1 if the constraint selects the pod itself
  int least = 0, second_least = 0;  // pods in the two emptiest domains
  int what_if = 0;                  // pods added to the examined node
};
struct SoftSpread {
  CountsPtr pods;
  std::int64_t max_skew = 1;
  bool by_host = false;
};

// A node counts only if it has the keys of all hard constraints, or of all soft ones.
CountsPtr count_spread(const SpreadConstraint& constraint, const PodInfo& pod, const ClusterView& view) {
  CountQuery query{{constraint.pods}, false, constraint.topology_key, {}};
  for (const auto& other : pod.traits->spread)
    if (other.hard == constraint.hard) query.nodes.required_keys.push_back(other.topology_key);
  if (constraint.honor_affinity) query.nodes.affinity_of = pod.traits;
  if (constraint.honor_taints) query.nodes.tolerations_of = pod.traits;
  return view.count(query);
}

// Pods of a workload or service that says nothing itself are spread softly over hosts and zones.
std::vector<SoftSpread> default_spread(const PodInfo& pod, const ClusterView& view) {
  CountQuery query{view.service_selectors(*pod.traits), false, kHostname, {{}, pod.traits, nullptr}};
  if (const auto& uid = pod.traits->controller_uid; !uid.empty())
    query.selectors.insert(query.selectors.begin(), PodSelector{{}, {pod.key.ns}, std::nullopt, uid});
  if (query.selectors.empty()) return {};
  auto by_host = view.count(query);
  query.topology_key = kZone;
  return {{std::move(by_host), 3, true}, {view.count(query), 5, false}};
}

// Topologies with many values weigh more. In default spreading, a missing label is one more value.
double spread_weight(const SoftSpread& spread, const NodeList& nodes, bool is_default) {
  const Topology& topology = spread.pods->topology();
  std::vector<char> seen(spread.by_host ? 0 : topology.domain_limit() + 1);
  int values = 0;
  for (const auto* node : nodes) {
    const int slot = topology.domain(*node) - Topology::kNone;
    if (slot == 0 && !is_default) continue;
    if (spread.by_host || std::exchange(seen[static_cast<std::size_t>(slot)], 1) == 0) ++values;
  }
  return std::log(values + 2);
}

class PodTopologySpread : public Plugin {
 public:
  std::string name() const override { return kPodTopologySpread; }

  Status pre_filter(CycleState& state, const PodInfo& pod, const ClusterView& view) override {
    std::vector<HardSpread> all;
    for (const auto& constraint : pod.traits->spread) {
      if (!constraint.hard) continue;
      HardSpread& hard = all.emplace_back();
      hard.constraint = &constraint;
      hard.pods = count_spread(constraint, pod, view);
      hard.self = constraint.pods.selector.matches(pod.traits->labels) ? 1 : 0;
      // No node passes this constraint. Going on would copy the keys of all constraints for each of them.
      if (hard.pods->topology().domains() == 0) break;
      if (constraint.min_domains > static_cast<std::int64_t>(hard.pods->topology().domains())) continue;
      hard.least = hard.pods->smallest(0);
      hard.second_least = hard.pods->smallest(1);
    }
    if (all.empty()) return Status::skip();
    state.make<std::vector<HardSpread>>(kPodTopologySpread) = std::move(all);
    return Status::success();
  }

  // Earlier plugins have refused the nodes that a topology leaves out for their affinity or taints.
  Status filter(const CycleState& state, const PodInfo&, const NodeInfo& node) override {
    for (const auto& hard : *state.get<std::vector<HardSpread>>(kPodTopologySpread)) {
      if (!hard.pods->covers(node)) {
        return Status::unresolvable(
            "node(s) didn't match pod topology spread constraints (missing required label)");
      }
      const int placed = hard.pods->at(node), here = placed + hard.what_if;
      const int least_elsewhere = placed == hard.least ? hard.second_least : hard.least;
      if (here + hard.self - std::min(here, least_elsewhere) > hard.constraint->max_skew) {
        return Status::unschedulable("node(s) didn't match pod topology spread constraints");
      }
    }
    return Status::success();
  }

  void pod_added(CycleState& state, const PodInfo& pod, const PodInfo& other, const NodeInfo&) override {
    adjust(state, pod, other, 1);
  }
  void pod_removed(CycleState& state, const PodInfo& pod, const PodInfo& other, const NodeInfo&) override {
    adjust(state, pod, other, -1);
  }

  std::int64_t weight() const override { return 2; }

  Scores score(const CycleState&, const PodInfo& pod, const ClusterView& view,
               const NodeList& nodes) override {
    const bool is_default = pod.traits->spread.empty();
    auto all = is_default ? default_spread(pod, view) : std::vector<SoftSpread>();
    for (const auto& each : pod.traits->spread) {
      if (each.hard) continue;
      all.push_back({count_spread(each, pod, view), each.max_skew, each.topology_key == kHostname});
      if (all.front().pods->topology().domains() == 0) return {};  // no node is ranked
    }
    if (all.empty()) return {};
    std::vector<double> sums(nodes.size(), 0.5);  // so that the conversion below rounds
    for (const auto& soft : all) {
      const double weight = spread_weight(soft, nodes, is_default);
      for (std::size_t i = 0; i < nodes.size(); ++i)
        if (soft.pods->covers(*nodes[i]))
          sums[i] += soft.pods->at(*nodes[i]) * weight + static_cast<double>(soft.max_skew - 1);
    }
    // Fewer matching pods is better. A node that lacks a key of the pod's own constraints is not ranked.
    constexpr std::int64_t kUnranked = -1;
    Scores scores(nodes.size(), kUnranked);
    std::int64_t least = std::numeric_limits<std::int64_t>::max(), most = 0;
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      if (!is_default && !all.front().pods->covers(*nodes[i])) continue;
      scores[i] = static_cast<std::int64_t>(sums[i]);
      least = std::min(least, scores[i]);
      most = std::max(most, scores[i]);
    }
    for (auto& score : scores)
      score = score == kUnranked ? 0 : most == 0 ? kMaxScore : kMaxScore * (most + least - score) / most;
    return scores;
  }

  bool may_help(const ClusterEvent& event) const override {
    using Kind = ClusterEvent::Kind;
    return event.kind != Kind::kOther && event.kind != Kind::kPodUnassignedChanged &&
           (event.kind != Kind::kNodeChanged || event.labels || event.taints);
  }

 private:
  static void adjust(CycleState& state, const PodInfo& pod, const PodInfo& other, int sign) {
    if (other.terminating || other.key.ns != pod.key.ns) return;
    for (auto& hard : *state.get<std::vector<HardSpread>>(kPodTopologySpread))
      if (hard.constraint->pods.selector.matches(other.traits->labels)) hard.what_if += sign;
  }
};

}  // namespace

std::unique_ptr<Plugin> make_pod_topology_spread() {
  return std::make_unique<PodTopologySpread>();
}

}  // namespace mk::scheduler::plugins
