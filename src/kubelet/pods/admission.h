#pragma once

#include <optional>
#include <vector>

#include "status/pod_status.h"
#include "view/resources.h"

namespace mk::kubelet {

// Why this node cannot take a pod that was bound to it; nullopt: it can. `others` hold the node's resources
// already. Pure.
std::optional<ReasonMessage> admit(corev1::Pod pod, const std::vector<api::Object>& others,
                                   const NodeCapacity& node, corev1::Node node_object);

// Do the node's labels and name satisfy nodeSelector and the required node affinity?
bool matches_node(corev1::Pod pod, corev1::Node node_object);

}  // namespace mk::kubelet
