#include "view/resources.h"

#include <algorithm>

#include "mk/api/quantity.h"
#include "mk/base/saturating.h"
#include "view/static_pod.h"

namespace mk::kubelet {

namespace {

constexpr std::int64_t kMinShares = 2, kMaxShares = 262144;
constexpr std::int64_t kMinQuotaUs = 1000;
constexpr std::int64_t kMaxCpuMilli = 100'000'000;  // keeps the quota below the kernel's maximum

constexpr std::string_view kHugePages = "hugepages-";

std::int64_t quota_of(std::int64_t milli, std::int64_t period) {
  return milli == 0 ? 0 : std::max(kMinQuotaUs, std::min(milli, kMaxCpuMilli) * period / 1000);
}

// An absent request defaults to the limit; an explicit 0 does not.
std::int64_t effective_request(corev1::ResourceRequirements resources, std::string_view resource,
                               std::int64_t limit) {
  const auto requests = resources.requests();
  return requests.contains(resource) ? amount_in(requests, resource) : limit;
}

bool has_all_limits(corev1::ResourceRequirements resources) {
  for (std::string_view resource : {"cpu", "memory"}) {
    const auto limit = amount_in(resources.limits(), resource);
    if (limit == 0 || effective_request(resources, resource, limit) != limit) return false;
  }
  return true;
}

bool has_any_amount(corev1::ResourceRequirements resources) {
  for (const auto amounts : {resources.requests(), resources.limits()})
    for (std::string_view resource : {"cpu", "memory"})
      if (amount_in(amounts, resource) != 0) return true;
  return false;
}

// The pod's limit of one resource; 0 when some container has none.
std::int64_t pod_limit(corev1::Pod pod, std::string_view resource) {
  if (const auto own = amount_in(pod.spec().resources().limits(), resource); own != 0) return own;
  std::int64_t sum = 0, sidecars = 0, peak = 0;
  for (const auto& container : init_containers(pod)) {
    const auto limit = amount_in(container.spec.resources().limits(), resource);
    if (limit == 0) return 0;
    if (container.kind == ContainerKind::kSidecar)
      sidecars = saturating_add(sidecars, limit);
    else
      peak = std::max(peak, saturating_add(sidecars, limit));
  }
  for (const auto& container : regular_containers(pod)) {
    const auto limit = amount_in(container.spec.resources().limits(), resource);
    if (limit == 0) return 0;
    sum = saturating_add(sum, limit);
  }
  return std::max(saturating_add(sum, sidecars), peak);
}

}  // namespace

std::string_view to_string(QosClass qos) {
  switch (qos) {
    case QosClass::kGuaranteed:
      return "Guaranteed";
    case QosClass::kBurstable:
      return "Burstable";
    case QosClass::kBestEffort:
      return "BestEffort";
  }
  return "";
}

QosClass qos_class(corev1::Pod pod) {
  bool any = false, all = true;
  if (const auto whole = pod.spec().resources(); has_any_amount(whole))
    return has_all_limits(whole) ? QosClass::kGuaranteed : QosClass::kBurstable;
  for (const auto& container : all_containers(pod)) {
    if (container.kind == ContainerKind::kEphemeral) continue;
    any = any || has_any_amount(container.spec.resources());
    all = all && has_all_limits(container.spec.resources());
  }
  if (!any) return QosClass::kBestEffort;
  return all ? QosClass::kGuaranteed : QosClass::kBurstable;
}

std::int64_t amount_in(ResourceList amounts, std::string_view resource) {
  const auto quantity = amounts[resource];
  if (!quantity) return 0;
  return resource == "cpu" ? quantity->milli_value() : quantity->value();
}

namespace {

std::int64_t requested_by_containers(corev1::Pod pod, std::string_view resource) {
  std::int64_t sum = 0, sidecars = 0, peak = 0;
  for (const auto& container : init_containers(pod)) {
    const auto request = amount_in(container.spec.resources().requests(), resource);
    if (container.kind == ContainerKind::kSidecar)
      sidecars = saturating_add(sidecars, request);
    else
      peak = std::max(peak, saturating_add(sidecars, request));
  }
  for (const auto& container : regular_containers(pod))
    sum = saturating_add(sum, amount_in(container.spec.resources().requests(), resource));
  return std::max(saturating_add(sum, sidecars), peak);
}

std::int64_t smallest_memory_request(corev1::Pod pod) {
  std::optional<std::int64_t> out;
  for (const auto& container : regular_containers(pod)) {
    const auto request = amount_in(container.spec.resources().requests(), "memory");
    out = std::min(out.value_or(request), request);
  }
  return out.value_or(0);
}

// What the pod asks for beyond its containers is theirs in equal parts.
std::int64_t share_of_pod_memory(corev1::Pod pod) {
  const auto whole = amount_in(pod.spec().resources().requests(), "memory");
  const auto containers = init_containers(pod).size() + regular_containers(pod).size();
  const auto rest = whole - requested_by_containers(pod, "memory");
  return rest <= 0 || containers == 0 ? 0 : rest / static_cast<std::int64_t>(containers);
}

}  // namespace

std::int64_t pod_request(corev1::Pod pod, std::string_view resource) {
  const auto overhead = amount_in(pod.spec().overhead(), resource);
  const auto own = amount_in(pod.spec().resources().requests(), resource);
  return saturating_add(own != 0 ? own : requested_by_containers(pod, resource), overhead);
}

std::int64_t container_limit(corev1::Pod pod, corev1::Container container, std::string_view resource) {
  const auto own = amount_in(container.resources().limits(), resource);
  return own != 0 ? own : amount_in(pod.spec().resources().limits(), resource);
}

std::string pod_cgroup(corev1::Pod pod) {
  const std::string leaf = "pod" + std::string(pod.metadata().uid());
  switch (qos_class(pod)) {
    case QosClass::kGuaranteed:
      return "kubepods/" + leaf;
    case QosClass::kBurstable:
      return "kubepods/burstable/" + leaf;
    case QosClass::kBestEffort:
      return "kubepods/besteffort/" + leaf;
  }
  return {};
}

LinuxResources container_resources(corev1::Pod pod, corev1::Container container) {
  LinuxResources out;
  const auto limit = container_limit(pod, container, "cpu");
  out.cpu_shares = cpu_shares(effective_request(container.resources(), "cpu", limit));
  out.cpu_quota_us = quota_of(limit, out.cpu_period_us);
  out.memory_limit = container_limit(pod, container, "memory");
  for (const auto limits : {pod.spec().resources().limits(), container.resources().limits()})
    for (const auto& [name, amount] : limits)
      if (name.starts_with(kHugePages))
        out.huge_pages[std::string(name.substr(kHugePages.size()))] = amount ? amount->value() : 0;
  return out;
}

LinuxResources pod_resources(corev1::Pod pod) {
  LinuxResources out;
  const auto with_overhead = [&pod](std::string_view resource) {
    const auto limit = pod_limit(pod, resource);
    return limit == 0 ? 0 : saturating_add(limit, amount_in(pod.spec().overhead(), resource));
  };
  out.cpu_shares = cpu_shares(qos_class(pod) == QosClass::kBestEffort ? 0 : pod_request(pod, "cpu"));
  out.cpu_quota_us = quota_of(with_overhead("cpu"), out.cpu_period_us);
  out.memory_limit = with_overhead("memory");
  return out;
}

std::int64_t cpu_shares(std::int64_t cpu_milli) {
  return std::clamp(std::min(cpu_milli, kMaxCpuMilli) * 1024 / 1000, kMinShares, kMaxShares);
}

std::int64_t swap_share(corev1::Pod pod, corev1::Container container, const NodeCapacity& node) {
  const auto request = amount_in(container.resources().requests(), "memory");
  if (is_critical(pod) || qos_class(pod) != QosClass::kBurstable || request == 0 || request > node.memory ||
      request == amount_in(container.resources().limits(), "memory"))
    return 0;
  return static_cast<std::int64_t>(static_cast<double>(request) / static_cast<double>(node.memory) *
                                   static_cast<double>(node.swap));
}

int oom_score_adj(corev1::Pod pod, corev1::Container container, const NodeCapacity& node) {
  constexpr int kGuaranteed = -997, kBestEffort = 1000;
  if (is_critical(pod) && pod.spec().priority_class_name() == "system-node-critical") return kGuaranteed;
  const QosClass qos = qos_class(pod);
  if (qos == QosClass::kGuaranteed) return kGuaranteed;
  if (qos == QosClass::kBestEffort || node.memory == 0) return kBestEffort;
  auto request = amount_in(container.resources().requests(), "memory");
  // The kernel must not kill a sidecar before the containers that depend on it.
  if (is_sidecar(pod, container.name())) request = std::max(request, smallest_memory_request(pod));
  request = saturating_add(request, share_of_pod_memory(pod));
  request = std::min(request, node.memory);
  const auto score = 1000 - static_cast<std::int64_t>(1000.0 * static_cast<double>(request) /
                                                      static_cast<double>(node.memory));
  // Burstable stays between the classes whatever it asks for.
  return static_cast<int>(std::clamp<std::int64_t>(score, 1000 + kGuaranteed, kBestEffort - 1));
}

}  // namespace mk::kubelet
