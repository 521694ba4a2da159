#pragma once

#include "pods/pod_context.h"

// A pod's requests and limits with this node's policies for CPU quotas, exclusive CPUs, swap and OOM kills.
namespace mk::kubelet {

LinuxResources applied_container_resources(const PodContext& context, corev1::Pod pod,
                                           corev1::Container container);
LinuxResources applied_pod_resources(const PodContext& context, corev1::Pod pod);

}  // namespace mk::kubelet
