#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "status/pod_status.h"
#include "view/resources.h"

// In-place resize (KEP-1287): a running pod's spec may ask for other cpu and memory. The node grants what
// fits, all of it or nothing, and then brings the containers there. Pure.
namespace mk::kubelet {

// The pod's own entry among those of its containers: spec.resources, where it has any.
inline const std::string kWholePod;
// What the spec asks for, by container: limits and requests of all but ephemeral ones.
Allocation wanted_resources(corev1::Pod pod);
// What an earlier kubelet had granted, as the pod's status tells it; the spec's for containers that never
// ran.
Allocation granted_resources(corev1::Pod pod);
// Equal in cpu and memory, however they are written.
bool same_amounts(const Resources& a, const Resources& b);
bool same_amounts(const Allocation& a, const Allocation& b);
// The pod as if its spec asked for these.
api::Object with_resources(corev1::Pod pod, const Allocation& resources);

// Why the node cannot grant what the spec asks for: "Infeasible" (never) or "Deferred" (not now; `others`
// hold the rest). nullopt: it can.
std::optional<ReasonMessage> check_resize(corev1::Pod pod, const std::vector<api::Object>& others,
                                          const NodeCapacity& node);
// Of two pods that wait for room, the one that gets it first: by priority, QoS class, and how long it waits.
bool resized_before(corev1::Pod pod, corev1::Pod other);
// Must the container start again for this change (its resizePolicy)? A limit that it lacks is the pod's.
bool restarts_for(corev1::Container container, const Allocation& from, const Allocation& to);
// Room for either, resource by resource; 0 is no limit.
LinuxResources widest(const LinuxResources& a, const LinuxResources& b);

}  // namespace mk::kubelet
