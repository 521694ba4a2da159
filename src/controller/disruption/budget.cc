#include "disruption/budget.h"

#include <algorithm>

#include "kit/objects.h"

namespace mk::controller::disruption {

namespace {

constexpr char kAllowed[] = "DisruptionAllowed";
// An eviction that has not led to a deletion by then never will.
constexpr auto kDisruptionTimeout = std::chrono::minutes(2);

void set_allowed(api::Editor<api::List<metav1::Condition>> conditions, std::int64_t generation,
                 const Condition& wanted, rt::WallTime now) {
  const auto complete = [&](api::Editor<metav1::Condition> editor) {
    editor.observed_generation().set(generation);
    editor.message().set(wanted.message);  // required, also if it is empty
  };
  if (const auto changed = set_condition(conditions, wanted, now)) return complete(*changed);
  conditions.for_each([&](metav1::Condition present, auto editor) {
    if (present.type() == wanted.type) complete(editor);
  });
}

bool is_percent(api::IntOrString value) {
  return value && !value.integer();
}

}  // namespace

bool needs_scale(policyv1::PodDisruptionBudget budget) {
  return budget.spec().max_unavailable() || is_percent(budget.spec().min_available());
}

Demand demand(policyv1::PodDisruptionBudget budget, std::int64_t pods, std::int64_t scale) {
  if (const auto most = budget.spec().max_unavailable())
    return {scale, std::max<std::int64_t>(0, scale - scaled_value(most, scale, true))};
  const auto least = budget.spec().min_available();
  if (!least) return {};
  if (is_percent(least)) return {scale, scaled_value(least, scale, true)};
  return {pods, scaled_value(least, 0, true)};
}

Disrupted pending_disruptions(policyv1::PodDisruptionBudget budget, const std::vector<api::Object>& pods,
                              rt::WallTime now) {
  Disrupted out;
  const auto granted = budget.status().disrupted_pods();
  if (granted.empty()) return out;
  for (const auto& pod : pods) {
    const std::string text(granted[pod.name()]);
    if (pod.deleting()) continue;
    const auto time = rt::parse_time(text);
    if (!time) continue;
    const auto expires = *time + kDisruptionTimeout;
    if (expires <= now) {
      out.expired.push_back(pod);
      continue;
    }
    out.pods.emplace(pod.name(), text);
    if (!out.look_again || expires < *out.look_again) out.look_again = expires;
  }
  return out;
}

std::int64_t healthy_count(const std::vector<api::Object>& pods, const Disrupted& disrupted) {
  return std::count_if(pods.begin(), pods.end(), [&disrupted](const api::Object& pod) {
    return !pod.deleting() && !disrupted.pods.contains(std::string(pod.name())) && pod_ready(pod);
  });
}

api::Object with_status(policyv1::PodDisruptionBudget budget, const Demand& demand, std::int64_t healthy,
                        const Disrupted& disrupted, rt::WallTime now) {
  auto allowed = healthy - demand.desired_healthy;
  if (demand.expected <= 0 || allowed <= 0) allowed = 0;
  api::Draft<policyv1::PodDisruptionBudget> out(budget);
  out.status().observed_generation().set(budget.metadata().generation());
  out.status().current_healthy().set(healthy);
  out.status().desired_healthy().set(demand.desired_healthy);
  out.status().expected_pods().set(demand.expected);
  out.status().disruptions_allowed().set(allowed);
  out.status().disrupted_pods().erase();
  for (const auto& [name, since] : disrupted.pods) out.status().disrupted_pods()[name].set(since);
  set_allowed(out.status().conditions(), budget.metadata().generation(),
              allowed > 0 ? Condition(kAllowed, "True", "SufficientPods", "")
                          : Condition(kAllowed, "False", "InsufficientPods", ""),
              now);
  return out.finish();
}

api::Object with_failure(policyv1::PodDisruptionBudget budget, const std::string& why, rt::WallTime now) {
  api::Draft<policyv1::PodDisruptionBudget> out(budget);
  out.status().disruptions_allowed().set(0);
  out.status().observed_generation().set(budget.metadata().generation());
  set_allowed(out.status().conditions(), budget.metadata().generation(),
              Condition(kAllowed, "False", "SyncFailed", why), now);
  return out.finish();
}

}  // namespace mk::controller::disruption
