#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kit/objects.h"
#include "mk/rt/clock.h"

// What a node's silence and its conditions mean. Pure.
namespace mk::controller::node_health {

inline constexpr char kNotReady[] = "node.kubernetes.io/not-ready";
inline constexpr char kUnreachable[] = "node.kubernetes.io/unreachable";
inline constexpr char kUnschedulable[] = "node.kubernetes.io/unschedulable";

// The node with Unknown in Ready, MemoryPressure, DiskPressure and PIDPressure; empty if it has that already.
api::Object marked_silent(corev1::Node node, rt::WallTime now);

struct Taint {
  std::string_view key;
  api::Enum<corev1::TaintEffect> effect;
  bool operator==(const Taint&) const = default;
};
// Whether an unhealthy node has, or is to get, the NoExecute taint that evicts its pods.
enum class Eviction { kWithheld, kAllowed };
Eviction eviction_of(corev1::Node node);
// The taints that follow from conditions and spec.unschedulable.
std::vector<Taint> wanted_taints(corev1::Node node, Eviction eviction);
// The node with our taints set right and everybody else's untouched; empty when they are right already.
// Times of taints that stay are kept, because toleration seconds count from them.
api::Object with_corrected_taints(const api::Object& node, Eviction eviction, rt::WallTime now);

// Pods on a silent node are not ready: the pod with Ready False, or no object when it says so already.
api::Object not_ready_status(corev1::Pod pod, rt::WallTime now);

// --- eviction by NoExecute taints
// -------------------------------------------------------------------------------- How long the pod may stay
// on a node with these taints: nullopt for ever, zero or less: it has to go now. `seen`: since when we know
// of the taints, for those that do not say when they were added.
std::optional<rt::Duration> time_left(corev1::Pod pod, api::List<corev1::Taint> taints, rt::WallTime seen,
                                      rt::WallTime now, std::optional<rt::Duration> node_limit = {});

// The `node_limit` that a value of the label api::kReplacePodsAfter stands for: Duration::max() for "never",
// nothing for a malformed value. It applies to every pod that does not tolerate a silent node forever.
std::optional<rt::Duration> parse_replace_after(std::string_view label);

}  // namespace mk::controller::node_health
