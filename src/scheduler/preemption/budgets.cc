#include "preemption/budgets.h"

#include "mk/api/views/policyv1.h"

namespace mk::scheduler {

std::vector<Budget> read_budgets(const api::Objects& budgets) {
  std::vector<Budget> out;
  for (const auto& object : budgets) {
    const api::policyv1::PodDisruptionBudget view(object);
    const auto wanted = view.spec().selector();
    // An empty selector chooses all pods for evictions, and none here: so it is upstream.
    if (wanted.match_labels().empty() && wanted.match_expressions().empty()) continue;
    auto selector = api::LabelSelector::from_view(wanted);
    if (!selector.ok()) continue;
    Budget budget{std::string(object.ns()), std::move(*selector), view.status().disruptions_allowed(), {}};
    for (const auto& [pod, time] : view.status().disrupted_pods()) budget.disrupted.emplace(pod);
    out.push_back(std::move(budget));
  }
  return out;
}

std::set<std::string> protected_pods(const std::vector<PodPtr>& pods, std::vector<Budget> budgets) {
  std::set<std::string> out;
  for (const auto& pod : pods) {
    if (pod->traits->labels.empty()) continue;
    for (auto& budget : budgets) {
      const bool counts = budget.ns == pod->key.ns && budget.disrupted.count(pod->key.name) == 0 &&
                          budget.selector.matches(pod->traits->labels);
      if (counts && --budget.allowed < 0) out.insert(pod->uid);
    }
  }
  return out;
}

}  // namespace mk::scheduler
