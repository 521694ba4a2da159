#pragma once

#include "status/pod_status.h"
#include "view/snapshot.h"

namespace mk::kubelet {

// Fills one element of (init|ephemeral)containerStatuses. `pod` and `inputs` must outlive the draft.
void set_container_status(api::Editor<corev1::ContainerStatus> out, corev1::Pod pod,
                          const ContainerRef& container, corev1::ContainerStatus old,
                          const ContainersByName& statuses, const StatusInputs& inputs);

// What a container, or the pod as a whole (`name` is ""), was granted and what is in force.
template <class Status>
void set_resources(api::Editor<Status> out, const std::string& name, corev1::ResourceRequirements spec,
                   const StatusInputs& inputs) {
  const auto resources_in = [&name](const Allocation& allocation, corev1::ResourceRequirements fallback) {
    const auto found = allocation.find(name);
    return found == allocation.end() ? fallback : found->second.view();
  };
  const auto granted = resources_in(inputs.granted, spec), actual = resources_in(inputs.actual, granted);
  out.resources().erase();
  out.resources().create();
  out.resources().limits().set(actual.limits());
  out.resources().requests().set(actual.requests());
  if (granted.requests()) out.allocated_resources().set(granted.requests());
}

}  // namespace mk::kubelet
