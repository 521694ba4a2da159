#pragma once

#include "mk/api/pods.h"

namespace mk::api {

// False also for an absent Node.
inline bool is_ready_node(const Object& node) {
  return node && is_true(corev1::Node(node).status().conditions(), corev1::NodeConditionType::kReady);
}

}  // namespace mk::api
