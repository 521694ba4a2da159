#include "statefulset/plan.h"

#include <algorithm>
#include <boost/json/object.hpp>
#include <map>

#include "kit/objects.h"
#include "kit/pod_owner.h"
#include "statefulset/identity.h"

namespace mk::controller::statefulset {

View::View(const api::Object& set, const std::vector<api::Object>& pods, std::string current_,
           std::string update_, rt::WallTime now_)
    : current(std::move(current_)), update(std::move(update_)), now(now_) {
  const auto spec = appsv1::StatefulSet(set).spec();
  ordered = spec.pod_management_policy() != appsv1::PodManagementPolicyType::kParallel;
  rolling = spec.update_strategy().type().value_or(appsv1::StatefulSetUpdateStrategyType::kRollingUpdate) ==
            appsv1::StatefulSetUpdateStrategyType::kRollingUpdate;
  first = spec.ordinals().start();
  partition = spec.update_strategy().rolling_update().partition().value_or(0);
  min_ready = spec.min_ready_seconds();
  const auto replicas = spec.replicas().value_or(1);
  if (const auto most = spec.update_strategy().rolling_update().max_unavailable())
    max_unavailable = std::max<std::int64_t>(scaled_value(most, replicas, false), 1);
  std::map<std::int64_t, api::Object> by_ordinal;
  for (const auto& pod : pods) {
    if (const auto ordinal = ordinal_of(set, pod)) by_ordinal.emplace(*ordinal, pod);
  }
  auto next = by_ordinal.lower_bound(first);
  auto ordinal = first;
  for (int missing = 0; ordinal < first + replicas && missing < kBurst; ++ordinal) {
    const bool exists = next != by_ordinal.end() && next->first == ordinal;
    slots.push_back(Slot{ordinal, exists ? (next++)->second : api::Object()});
    missing += !exists;
  }
  for (; next != by_ordinal.end() && next->first < first + replicas; ++next)
    slots.push_back(Slot{next->first, next->second});
  complete = static_cast<std::int64_t>(slots.size()) == replicas;
  for (auto at = by_ordinal.rbegin(); at != by_ordinal.rend(); ++at) {
    if (at->first < first || at->first >= first + replicas) condemned.push_back(Slot{at->first, at->second});
  }
}

bool View::healthy(const api::Object& pod) const {
  return pod && !pod.deleting() && pod_running(pod) && pod_available(pod, min_ready, now);
}

const std::string& View::revision_for(std::int64_t ordinal) const {
  return rolling && ordinal < first + partition ? current : update;
}

std::string_view revision_of(const api::Object& pod) {
  return pod.label(kRevision);
}

namespace {

// True: the rest waits.
bool plan_slots(const View& view, Todo& todo) {
  for (const auto& slot : view.slots) {
    if (!slot.pod) {
      todo.create.push_back(slot.ordinal);
    } else if (pod_finished(slot.pod) && !slot.pod.deleting()) {
      todo.remove.push_back(slot.pod);  // a pod that ended gives its name to a new one
    } else if (view.healthy(slot.pod)) {
      continue;
    }
    if (view.ordered) return true;
  }
  return false;
}

// Of the pods that are not healthy the one that must be first again; nullopt when all are.
std::optional<std::int64_t> first_unhealthy(const View& view) {
  std::optional<std::int64_t> lowest;
  for (const auto* slots : {&view.slots, &view.condemned}) {
    for (const auto& slot : *slots) {
      if (!view.healthy(slot.pod) && (!lowest || slot.ordinal < *lowest)) lowest = slot.ordinal;
    }
  }
  return lowest;
}

bool plan_condemned(const View& view, Todo& todo) {
  const auto unhealthy = first_unhealthy(view);
  for (const auto& slot : view.condemned) {
    if (slot.pod.deleting()) {
      if (view.ordered) return true;
      continue;
    }
    // Scaling down halts while a pod before this one is not healthy.
    if (view.ordered && !view.healthy(slot.pod) && unhealthy != slot.ordinal) return true;
    todo.remove.push_back(slot.pod);
    if (view.ordered) return true;
  }
  return false;
}

bool outdated(const View& view, const Slot& slot) {
  return slot.pod && !slot.pod.deleting() && revision_of(slot.pod) != view.update;
}

// From the top down, as many at once as may be unavailable.
void plan_update(const View& view, Todo& todo) {
  auto unavailable = std::count_if(view.slots.begin(), view.slots.end(),
                                   [&view](const Slot& slot) { return !view.healthy(slot.pod); });
  for (auto slot = view.slots.rbegin(); slot != view.slots.rend(); ++slot) {
    if (slot->ordinal < view.first + view.partition) return;
    const bool healthy = view.healthy(slot->pod);
    if (view.max_unavailable == 1) {
      // One after the other: each waits for those above it.
      if (outdated(view, *slot)) todo.remove.push_back(slot->pod);
      if (outdated(view, *slot) || !healthy) return;
      continue;
    }
    if (!outdated(view, *slot)) continue;
    if (healthy && unavailable >= view.max_unavailable) continue;
    todo.remove.push_back(slot->pod);
    if (healthy) ++unavailable;
  }
}

}  // namespace

Todo plan(const View& view) {
  Todo todo;
  if (plan_slots(view, todo) || plan_condemned(view, todo)) return todo;
  if (view.rolling && view.complete && todo.remove.empty()) plan_update(view, todo);
  return todo;
}

api::Object with_status(const api::Object& set, const View& view) {
  std::int64_t replicas = 0, ready = 0, available = 0, current = 0, updated = 0;
  for (const auto* slots : {&view.slots, &view.condemned}) {
    for (const auto& slot : *slots) {
      if (!slot.pod) continue;
      ++replicas;
      if (pod_running(slot.pod) && pod_ready(slot.pod)) {
        ++ready;
        if (pod_available(slot.pod, view.min_ready, view.now)) ++available;
      }
      if (slot.pod.deleting()) continue;
      if (revision_of(slot.pod) == view.current) ++current;
      if (revision_of(slot.pod) == view.update) ++updated;
    }
  }
  auto current_name = view.current;
  if (view.current != view.update && view.complete && updated == replicas && ready == replicas &&
      replicas == static_cast<std::int64_t>(view.slots.size())) {
    current_name = view.update;
    current = updated;
  }
  api::Draft<appsv1::StatefulSet> changed(set);
  const auto status = changed.status();
  status.observed_generation().set(set.generation());
  status.replicas().set(replicas);
  api::set_unless_zero(status.ready_replicas(), ready);
  api::set_unless_zero(status.current_replicas(), current);
  api::set_unless_zero(status.updated_replicas(), updated);
  status.available_replicas().set(available);
  status.current_revision().set(current_name);
  status.update_revision().set(view.update);
  status.collision_count().set(appsv1::StatefulSet(set).status().collision_count().value_or(0));
  return changed.finish();
}

}  // namespace mk::controller::statefulset
