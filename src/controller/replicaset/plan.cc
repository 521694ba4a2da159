#include "replicaset/plan.h"

#include <algorithm>
#include <boost/json/object.hpp>

#include "kit/objects.h"

namespace mk::controller::replicaset {

Plan plan(std::int64_t replicas, std::size_t active_pods) {
  const auto diff = replicas - static_cast<std::int64_t>(active_pods);
  Plan made;
  made.create = static_cast<int>(std::clamp<std::int64_t>(diff, 0, kBurst));
  made.remove = static_cast<int>(std::clamp<std::int64_t>(-diff, 0, kBurst));
  return made;
}

api::Object with_status(const api::Object& object, const std::vector<api::Object>& active,
                        std::size_t terminating, const Problem& problem, rt::WallTime now) {
  const auto set = api::view_of<appsv1::ReplicaSet>(object);  // a ReplicationController has these fields too
  const auto template_labels =
      api::LabelSelector::from_map(api::to_json_object(set.spec().template_().metadata().labels()));
  const auto min_ready = set.spec().min_ready_seconds();
  std::int64_t labeled = 0, ready = 0, available = 0;
  for (const auto& pod : active) {
    if (template_labels.matches(pod)) ++labeled;
    if (!pod_ready(pod)) continue;
    ++ready;
    if (pod_available(pod, min_ready, now)) ++available;
  }
  api::Draft<appsv1::ReplicaSet> changed(set);
  const auto status = changed.status();
  if (problem.reason.empty()) {
    remove_condition(status.conditions(), "ReplicaFailure");
  } else if (!api::condition_of(set.status().conditions(),
                                appsv1::ReplicaSetConditionType::kReplicaFailure)) {
    // Said once: the text names a pod of that attempt, and following each would be a write for every attempt,
    // each of which would wake us for the next.
    set_condition(status.conditions(), Condition("ReplicaFailure", "True", problem.reason, problem.message),
                  now);
  }
  status.replicas().set(std::ssize(active));
  api::set_unless_zero(status.fully_labeled_replicas(), labeled);
  api::set_unless_zero(status.ready_replicas(), ready);
  api::set_unless_zero(status.available_replicas(), available);
  if (set.kind() != corev1::ReplicationController::kKind)
    status.terminating_replicas().set(static_cast<std::int64_t>(terminating));
  status.observed_generation().set(set.metadata().generation());
  return changed.finish();
}

}  // namespace mk::controller::replicaset
