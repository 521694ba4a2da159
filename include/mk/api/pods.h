#pragma once

#include "mk/api/views/corev1.h"

// The questions that many modules ask about pods and other objects, each with one definition.
namespace mk::api {

// The pod's containers will not run again.
inline bool has_ended(corev1::Pod pod) {
  const auto phase = pod.status().phase();
  return phase == corev1::PodPhase::kSucceeded || phase == corev1::PodPhase::kFailed;
}

// An init container that keeps running beside the pod's containers.
inline bool is_sidecar(corev1::Container init_container) {
  return init_container.restart_policy() == corev1::ContainerRestartPolicy::kAlways;
}

// The result is absent if the object has no controller.
inline metav1::OwnerReference controller_of(metav1::ObjectMeta metadata) {
  return metadata.owner_references().find_if([](auto owner) { return owner.controller().is_true(); });
}

// The result is absent if there is no condition of this type.
template <class Condition, class Type>
Condition condition_of(List<Condition> conditions, const Type& type) {
  return conditions.find_if([&type](Condition each) { return each.type() == type; });
}

template <class Condition, class Type>
bool is_true(List<Condition> conditions, const Type& type) {
  return condition_of(conditions, type).status().text() == "True";
}

}  // namespace mk::api
