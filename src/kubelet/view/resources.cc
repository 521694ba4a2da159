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

std::int64_t amount_in(const JsonObject& amounts, std::string_view resource) {
  const Json* value = amounts.if_contains(resource);
  if (value == nullptr) return 0;
  const auto quantity = api::Quantity::parse(text_of(value));
  if (!quantity.ok()) return 0;
  return resource == "cpu" ? quantity->milli_value() : quantity->value();
}

std::int64_t quota_of(std::int64_t milli, std::int64_t period) {
  return milli == 0 ? 0 : std::max(kMinQuotaUs, std::min(milli, kMaxCpuMilli) * period / 1000);
}

// An absent request defaults to the limit; an explicit 0 does not.
std::int64_t effective_request(const Json& container, std::string_view resource, std::int64_t limit) {
  const JsonObject& requests = api::object(container, "resources.requests");
  return requests.contains(resource) ? amount_in(requests, resource) : limit;
}

bool has_all_limits(const Json& container) {
  for (std::string_view resource : {"cpu", "memory"}) {
    const auto limit = container_amount(container, "limits", resource);
    if (limit == 0 || effective_request(container, resource, limit) != limit) return false;
  }
  return true;
}

bool has_any_amount(const Json& container) {
  for (std::string_view which : {"requests", "limits"})
    for (std::string_view resource : {"cpu", "memory"})
      if (container_amount(container, which, resource) != 0) return true;
  return false;
}

// The pod's limit of one resource; 0 when some container has none.
std::int64_t pod_limit(const Json& pod, std::string_view resource) {
  if (const auto own = amount_in(api::object(pod, "spec.resources.limits"), resource); own != 0) return own;
  std::int64_t sum = 0, sidecars = 0, peak = 0;
  for (const auto& container : init_containers(pod)) {
    const auto limit = container_amount(*container.spec, "limits", resource);
    if (limit == 0) return 0;
    if (container.kind == ContainerKind::kSidecar)
      sidecars = saturating_add(sidecars, limit);
    else
      peak = std::max(peak, saturating_add(sidecars, limit));
  }
  for (const auto& container : regular_containers(pod)) {
    const auto limit = container_amount(*container.spec, "limits", resource);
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

QosClass qos_class(const Json& pod) {
  bool any = false, all = true;
  if (const Json* whole = api::find(pod, "spec.resources"); whole != nullptr && whole->is_object()) {
    const Json as_container = JsonObject{{"resources", *whole}};
    if (has_any_amount(as_container))
      return has_all_limits(as_container) ? QosClass::kGuaranteed : QosClass::kBurstable;
  }
  for (const auto& container : all_containers(pod)) {
    if (container.kind == ContainerKind::kEphemeral) continue;
    any = any || has_any_amount(*container.spec);
    all = all && has_all_limits(*container.spec);
  }
  if (!any) return QosClass::kBestEffort;
  return all ? QosClass::kGuaranteed : QosClass::kBurstable;
}

std::int64_t container_amount(const Json& container, std::string_view which, std::string_view resource) {
  const Json* resources = api::find(container, "resources");
  return resources == nullptr ? 0 : amount_in(api::object(*resources, which), resource);
}

namespace {

std::int64_t requested_by_containers(const Json& pod, std::string_view resource) {
  std::int64_t sum = 0, sidecars = 0, peak = 0;
  for (const auto& container : init_containers(pod)) {
    const auto request = container_amount(*container.spec, "requests", resource);
    if (container.kind == ContainerKind::kSidecar)
      sidecars = saturating_add(sidecars, request);
    else
      peak = std::max(peak, saturating_add(sidecars, request));
  }
  for (const auto& container : regular_containers(pod))
    sum = saturating_add(sum, container_amount(*container.spec, "requests", resource));
  return std::max(saturating_add(sum, sidecars), peak);
}

std::int64_t smallest_memory_request(const Json& pod) {
  std::optional<std::int64_t> out;
  for (const auto& container : regular_containers(pod)) {
    const auto request = container_amount(*container.spec, "requests", "memory");
    out = std::min(out.value_or(request), request);
  }
  return out.value_or(0);
}

// What the pod asks for beyond its containers is theirs in equal parts.
std::int64_t share_of_pod_memory(const Json& pod) {
  const auto whole = amount_in(api::object(pod, "spec.resources.requests"), "memory");
  const auto containers = init_containers(pod).size() + regular_containers(pod).size();
  const auto rest = whole - requested_by_containers(pod, "memory");
  return rest <= 0 || containers == 0 ? 0 : rest / static_cast<std::int64_t>(containers);
}

}  // namespace

std::int64_t pod_request(const Json& pod, std::string_view resource) {
  const auto overhead = amount_in(api::object(pod, "spec.overhead"), resource);
  const auto own = amount_in(api::object(pod, "spec.resources.requests"), resource);
  return saturating_add(own != 0 ? own : requested_by_containers(pod, resource), overhead);
}

std::int64_t container_limit(const Json& pod, const Json& container, std::string_view resource) {
  const auto own = container_amount(container, "limits", resource);
  return own != 0 ? own : amount_in(api::object(pod, "spec.resources.limits"), resource);
}

std::string pod_cgroup(const Json& pod) {
  const std::string leaf = "pod" + std::string(api::str(pod, "metadata.uid"));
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

LinuxResources container_resources(const Json& pod, const Json& container) {
  LinuxResources out;
  const auto limit = container_limit(pod, container, "cpu");
  out.cpu_shares = cpu_shares(effective_request(container, "cpu", limit));
  out.cpu_quota_us = quota_of(limit, out.cpu_period_us);
  out.memory_limit = container_limit(pod, container, "memory");
  for (const JsonObject* limits :
       {&api::object(pod, "spec.resources.limits"), &api::object(container, "resources.limits")})
    for (const auto& entry : *limits)
      if (const std::string_view name = entry.key(); name.starts_with(kHugePages))
        out.huge_pages[std::string(name.substr(kHugePages.size()))] = amount_in(*limits, name);
  return out;
}

LinuxResources pod_resources(const Json& pod) {
  LinuxResources out;
  const auto with_overhead = [&pod](std::string_view resource) {
    const auto limit = pod_limit(pod, resource);
    return limit == 0 ? 0 : saturating_add(limit, amount_in(api::object(pod, "spec.overhead"), resource));
  };
  out.cpu_shares = cpu_shares(qos_class(pod) == QosClass::kBestEffort ? 0 : pod_request(pod, "cpu"));
  out.cpu_quota_us = quota_of(with_overhead("cpu"), out.cpu_period_us);
  out.memory_limit = with_overhead("memory");
  return out;
}

std::int64_t cpu_shares(std::int64_t cpu_milli) {
  return std::clamp(std::min(cpu_milli, kMaxCpuMilli) * 1024 / 1000, kMinShares, kMaxShares);
}

std::int64_t swap_share(const Json& pod, const Json& container, const NodeCapacity& node) {
  const auto request = container_amount(container, "requests", "memory");
  if (is_critical(pod) || qos_class(pod) != QosClass::kBurstable || request == 0 || request > node.memory ||
      request == container_amount(container, "limits", "memory"))
    return 0;
  return static_cast<std::int64_t>(static_cast<double>(request) / static_cast<double>(node.memory) *
                                   static_cast<double>(node.swap));
}

int oom_score_adj(const Json& pod, const Json& container, const NodeCapacity& node) {
  constexpr int kGuaranteed = -997, kBestEffort = 1000;
  if (is_critical(pod) && api::str(pod, "spec.priorityClassName") == "system-node-critical")
    return kGuaranteed;
  const QosClass qos = qos_class(pod);
  if (qos == QosClass::kGuaranteed) return kGuaranteed;
  if (qos == QosClass::kBestEffort || node.memory == 0) return kBestEffort;
  auto request = container_amount(container, "requests", "memory");
  // The kernel must not kill a sidecar before the containers that depend on it.
  if (is_sidecar(pod, api::str(container, "name"))) request = std::max(request, smallest_memory_request(pod));
  request = saturating_add(request, share_of_pod_memory(pod));
  request = std::min(request, node.memory);
  const auto score = 1000 - static_cast<std::int64_t>(1000.0 * static_cast<double>(request) /
                                                      static_cast<double>(node.memory));
  // Burstable stays between the classes whatever it asks for.
  return static_cast<int>(std::clamp<std::int64_t>(score, 1000 + kGuaranteed, kBestEffort - 1));
}

}  // namespace mk::kubelet
