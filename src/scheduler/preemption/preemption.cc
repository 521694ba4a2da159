#include "preemption/preemption.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

namespace mk::scheduler {
namespace {

constexpr char kNotHelpful[] = "Preemption is not helpful for scheduling";
constexpr char kNoVictims[] = "No preemption victims found for incoming pod";

bool more_important(const PodPtr& a, const PodPtr& b) {
  if (a->priority != b->priority) return a->priority > b->priority;
  return a->started < b->started;
}

struct Victims {
  std::vector<PodPtr> pods;          // the most important first
  std::size_t protected_ones = 0;    // by budgets
  std::vector<std::string> reasons;  // why there are none
};

// The pods that must leave so that the pod fits; none when even all of lower priority are not enough.
Victims victims_on(const Cycle& base, const NodeInfo& present, const Nominated& nominated,
                   const std::vector<Budget>& budgets) {
  std::vector<PodPtr> lower;
  for (const auto& other : present.pods) {
    if (other->priority < base.pod()->priority) lower.push_back(other);
  }
  if (lower.empty()) return {{}, 0, {kNoVictims}};
  NodeInfo node = present;
  Cycle cycle = base;
  for (const auto& other : lower) {
    node.remove_pod(other->uid);
    cycle.remove_pod(*other, node);
  }
  if (auto refusal = filter_with_nominated(cycle, node, nominated); !refusal.status.ok())
    return {{}, 0, refusal.status.reasons()};
  // Let back in as many as possible: first those that a budget protects, each time the most important first.
  std::sort(lower.begin(), lower.end(), more_important);
  const auto kept = protected_pods(lower, budgets);
  const auto is_kept = [&kept](const PodPtr& pod) { return kept.count(pod->uid) != 0; };
  std::stable_partition(lower.begin(), lower.end(), is_kept);
  Victims victims;
  for (const auto& other : lower) {
    node.add_pod(other);
    cycle.add_pod(*other, node);
    if (filter_with_nominated(cycle, node, nominated).status.ok()) continue;
    node.remove_pod(other->uid);
    cycle.remove_pod(*other, node);
    victims.pods.push_back(other);
    if (is_kept(other)) ++victims.protected_ones;
  }
  std::sort(victims.pods.begin(), victims.pods.end(), more_important);
  return victims;
}

// Smaller is better: broken budgets, highest victim priority, sum of priorities, number, and the latest start
// of the most important victim.
using Cost = std::tuple<std::size_t, std::int64_t, std::int64_t, std::size_t, std::int64_t>;
Cost cost_of(const Victims& victims) {
  const auto& pods = victims.pods;
  std::int64_t sum = 0;
  rt::WallTime earliest = rt::WallTime::max();
  for (const auto& victim : pods) {
    sum += victim->priority + (std::int64_t{1} << 31);
    if (victim->priority == pods.front()->priority) earliest = std::min(earliest, victim->started);
  }
  return {victims.protected_ones, pods.front()->priority, sum, pods.size(),
          -earliest.time_since_epoch().count()};
}

bool leaves_for_another(const PodInfo& pod) {
  if (!pod.terminating) return false;
  const api::Object object = pod.object.open();
  const auto target = api::condition_of(corev1::Pod(object).status().conditions(),
                                        corev1::PodConditionType::kDisruptionTarget);
  return target.status() == corev1::ConditionStatus::kTrue && target.reason() == "PreemptionByScheduler";
}

// Victims of an earlier round are still leaving the node that the pod waits for. A node that can never take
// the pod any more, as it was cordoned, is not waited for.
bool victims_still_leaving(const Cache& cache, const PodInfo& pod, const Diagnosis& diagnosis) {
  const auto* node = pod.nominated_node.empty() ? nullptr : cache.node(pod.nominated_node);
  if (!node) return false;
  for (const auto& [refused, refusal] : diagnosis.refusals)
    if (refused == node && refusal.status.code == Status::Code::kUnresolvable) return false;
  return std::any_of(node->pods.begin(), node->pods.end(), [&pod](const PodPtr& other) {
    return other->priority < pod.priority && leaves_for_another(*other);
  });
}

}  // namespace

Preemption plan_preemption(Plugins& plugins, const Cache& cache, const PodPtr& pod,
                           const Diagnosis& diagnosis, const Nominated& nominated,
                           const std::vector<Budget>& budgets) {
  Preemption plan;
  if (pod->never_preempts) {
    plan.message = "not eligible due to preemptionPolicy=Never.";
    return plan;
  }
  if (victims_still_leaving(cache, *pod, diagnosis)) {
    plan.message = "not eligible due to a terminating pod on the nominated node.";
    return plan;
  }
  std::map<std::string, int> reasons;
  std::optional<Cost> least;
  const Cycle cycle(plugins, cache, pod);
  if (diagnosis.not_named > 0) reasons[kNotHelpful] = diagnosis.not_named;
  for (const auto& [node, refusal] : diagnosis.refusals) {
    if (refusal.status.code == Status::Code::kUnresolvable) {
      ++reasons[kNotHelpful];
      continue;
    }
    if (!cache.has_pod_below(pod->priority)) {
      ++reasons[kNoVictims];
      continue;
    }
    auto victims = victims_on(cycle, *node, nominated, budgets);
    if (victims.pods.empty()) {
      for (const auto& reason : victims.reasons) ++reasons[reason];
      continue;
    }
    const auto cost = cost_of(victims);
    if (least && *least <= cost) continue;
    least = cost;
    plan.node = node->name;
    plan.victims = std::move(victims.pods);
  }
  if (!plan.node.empty()) {
    plan.message = fmt::format("found a potential placement for pod on node {}, preempting {} victims",
                               plan.node, plan.victims.size());
  } else {
    plan.in_vain = true;
    plan.message =
        diagnosis.refusals.empty()
            ? fmt::format("0/{} nodes are available: {} {}.", diagnosis.nodes, diagnosis.nodes, kNotHelpful)
            : fmt::format("0/{} nodes are available: {}.", diagnosis.nodes, count_reasons(reasons));
  }
  return plan;
}

}  // namespace mk::scheduler
