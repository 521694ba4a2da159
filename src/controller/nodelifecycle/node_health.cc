#include "nodelifecycle/node_health.h"

#include <algorithm>
#include <array>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "kit/objects.h"
#include "mk/api/duration.h"
#include "mk/api/node_selector.h"
#include "mk/api/silent_node.h"

namespace mk::controller::node_health {
namespace {

constexpr char kNeverUpdated[] = "NodeStatusNeverUpdated";
constexpr char kUnknownReason[] = "NodeStatusUnknown";

using corev1::TaintEffect;

std::string_view status_of(corev1::Node node, std::string_view type) {
  return condition_named(node.status().conditions(), type).status().text();
}

constexpr std::array<std::pair<const char*, const char*>, 3> kPressures = {{
    {"MemoryPressure", "node.kubernetes.io/memory-pressure"},
    {"DiskPressure", "node.kubernetes.io/disk-pressure"},
    {"PIDPressure", "node.kubernetes.io/pid-pressure"},
}};

// Does this controller own the taint? The same key with another effect is an administrator's.
bool managed(const Taint& taint) {
  const std::string_view key = taint.key;
  if (key == kNotReady || key == kUnreachable) return taint.effect != TaintEffect::kPreferNoSchedule;
  if (taint.effect != TaintEffect::kNoSchedule) return false;
  if (key == kUnschedulable) return true;
  if (key == "node.kubernetes.io/network-unavailable") return true;
  return std::any_of(kPressures.begin(), kPressures.end(),
                     [&key](const auto& pressure) { return key == pressure.second; });
}

}  // namespace

api::Object marked_silent(corev1::Node node, rt::WallTime now) {
  api::Draft<corev1::Node> draft(node);
  bool changed = false;
  for (const char* type : {"Ready", "MemoryPressure", "DiskPressure", "PIDPressure"}) {
    if (status_of(node, type) == "Unknown") continue;
    const Condition unknown =
        condition_named(node.status().conditions(), type)
            ? Condition(type, "Unknown", kUnknownReason, "Kubelet stopped posting node status.")
            : Condition(type, "Unknown", kNeverUpdated, "Kubelet never posted node status.");
    set_condition(draft.status().conditions(), unknown, now);
    changed = true;
  }
  return changed ? draft.finish() : api::Object();
}

Eviction eviction_of(corev1::Node node) {
  for (const auto taint : node.spec().taints()) {
    const auto key = taint.key();
    if (taint.effect() == corev1::TaintEffect::kNoExecute && (key == kUnreachable || key == kNotReady))
      return Eviction::kAllowed;
  }
  return Eviction::kWithheld;
}

std::vector<Taint> wanted_taints(corev1::Node node, Eviction eviction) {
  std::vector<Taint> wanted;
  const auto ready = status_of(node, "Ready");
  const char* health = ready == "False"                      ? kNotReady
                       : ready == "Unknown" || ready.empty() ? kUnreachable
                                                             : nullptr;
  // A node that has never said anything is not ready yet, rather than out of reach.
  if (ready.empty()) health = kNotReady;
  if (health) {
    wanted.push_back({health, TaintEffect::kNoSchedule});
    if (eviction == Eviction::kAllowed) wanted.push_back({health, TaintEffect::kNoExecute});
  }
  for (const auto& [type, key] : kPressures) {
    if (status_of(node, type) == "True") wanted.push_back({key, TaintEffect::kNoSchedule});
  }
  if (status_of(node, "NetworkUnavailable") == "True") {
    wanted.push_back({"node.kubernetes.io/network-unavailable", TaintEffect::kNoSchedule});
  }
  if (node.spec().unschedulable()) wanted.push_back({kUnschedulable, TaintEffect::kNoSchedule});
  return wanted;
}

api::Object with_corrected_taints(const api::Object& node, Eviction eviction, rt::WallTime now) {
  auto missing = wanted_taints(node, eviction);
  api::Draft<corev1::Node> draft(node);
  const bool erased = api::erase_elements(draft.spec().taints(), [&missing](corev1::Taint present) {
    const Taint taint{present.key(), present.effect()};
    return std::erase(missing, taint) == 0 && managed(taint);
  });
  for (const auto& taint : missing) {
    const auto made = draft.spec().taints().append();
    made.key().set(taint.key);
    made.effect().set(taint.effect);
    made.time_added().set(rt::format_time(now));
  }
  return erased || !missing.empty() ? draft.finish() : api::Object();
}

api::Object not_ready_status(corev1::Pod pod, rt::WallTime now) {
  const auto ready = api::condition_of(pod.status().conditions(), corev1::PodConditionType::kReady);
  if (!holds(ready)) return {};
  api::Draft<corev1::Pod> draft(pod);
  set_condition(draft.status().conditions(),
                Condition("Ready", "False", std::string(ready.reason()), std::string(ready.message())), now);
  return draft.finish();
}

namespace {
// How long one taint is tolerated: nullopt not at all, Duration::max() for ever. The first match decides.
std::optional<rt::Duration> tolerated_for(corev1::Pod pod, corev1::Taint taint) {
  for (const auto toleration : pod.spec().tolerations()) {
    if (!api::tolerates(toleration, taint)) continue;
    if (!toleration.toleration_seconds()) return rt::Duration::max();
    return duration_of(toleration.toleration_seconds().value_or(0));
  }
  return std::nullopt;
}

rt::WallTime bound_at(corev1::Pod pod) {
  const auto created = time_of(pod.metadata().creation_timestamp()).value_or(rt::WallTime());
  const auto scheduled =
      api::condition_of(pod.status().conditions(), corev1::PodConditionType::kPodScheduled);
  return scheduled ? time_of(scheduled.last_transition_time()).value_or(created) : created;
}
}  // namespace

std::optional<rt::Duration> parse_replace_after(std::string_view label) {
  if (label == api::kNeverReplace) return rt::Duration::max();
  const auto nanoseconds = api::parse_duration(label);
  if (!nanoseconds) return std::nullopt;
  constexpr auto kCentury = std::chrono::hours(100 * 365 * 24);  // a longer time overflows a date
  return std::min<rt::Duration>(std::chrono::nanoseconds(*nanoseconds), kCentury);
}

std::optional<rt::Duration> time_left(corev1::Pod pod, api::List<corev1::Taint> taints, rt::WallTime seen,
                                      rt::WallTime now, std::optional<rt::Duration> node_limit) {
  std::optional<rt::Duration> left;
  for (const auto taint : taints) {
    if (taint.effect() != corev1::TaintEffect::kNoExecute) continue;
    auto span = tolerated_for(pod, taint);
    const auto key = taint.key();
    if (node_limit && span != rt::Duration::max() && (key == kUnreachable || key == kNotReady))
      span = node_limit;
    if (!span) return rt::Duration(0);
    if (*span == rt::Duration::max()) continue;
    // A pod that arrives after the taint gets its whole time.
    const auto since = std::max(time_of(taint.time_added()).value_or(seen), bound_at(pod));
    const rt::Duration remaining = since + *span - now;
    left = left ? std::min(*left, remaining) : remaining;
  }
  return left;
}

}  // namespace mk::controller::node_health
