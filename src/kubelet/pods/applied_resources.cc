#include "pods/applied_resources.h"

#include "cpus/cpu_assignments.h"

// Exclusive CPUs get no quota: the cpuset is the limit, and a quota would only add throttling.
namespace mk::kubelet {

LinuxResources applied_container_resources(const PodContext& context, corev1::Pod pod,
                                           corev1::Container container) {
  const ResourcePolicy& policy = context.resource_policy;
  LinuxResources out = container_resources(pod, container);
  out.oom_group = policy.oom_group;
  if (policy.limited_swap) out.swap_limit = swap_share(pod, container, context.capacity);
  if (!policy.cpu_quota) out.cpu_quota_us = 0;
  if (context.cpus == nullptr) return out;
  const std::string uid(pod.metadata().uid()), name(container.name());
  out.cpus = format_cpu_set(context.cpus->cpus_of(uid, name));
  if (!context.cpus->exclusive(uid, name).empty()) out.cpu_quota_us = 0;
  return out;
}

LinuxResources applied_pod_resources(const PodContext& context, corev1::Pod pod) {
  LinuxResources out = pod_resources(pod);
  const bool exclusive =
      context.cpus != nullptr && context.cpus->has_exclusive(std::string(pod.metadata().uid()));
  if (exclusive || !context.resource_policy.cpu_quota) out.cpu_quota_us = 0;
  return out;
}

}  // namespace mk::kubelet
