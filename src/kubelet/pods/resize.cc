#include "pods/resize.h"

#include <fmt/core.h>

#include <algorithm>
#include <tuple>

#include "mk/base/saturating.h"

namespace mk::kubelet {

namespace {

constexpr std::string_view kResources[] = {"cpu", "memory"};

std::vector<ContainerRef> resizable(corev1::Pod pod) {
  auto out = all_containers(pod);
  std::erase_if(out, [](const ContainerRef& c) { return c.kind == ContainerKind::kEphemeral; });
  return out;
}

Resources limits_and_requests(ResourceList limits, ResourceList requests) {
  api::Draft<corev1::ResourceRequirements> out;
  out.limits().set(limits);
  out.requests().set(requests);
  return out;
}

// What a status shows as granted: its resources, but the requests that the node has set aside.
Resources granted_in(auto status) {
  const auto allocated = status.allocated_resources();
  return limits_and_requests(status.resources().limits(),
                             allocated ? allocated : status.resources().requests());
}

void put_resources(api::Editor<corev1::ResourceRequirements> out, const Resources& resources) {
  out.create();
  out.limits().set(resources.view().limits());
  out.requests().set(resources.view().requests());
}

// The limit and the request that are in effect for the container of that name.
std::pair<std::int64_t, std::int64_t> effective_amounts(const Allocation& resources, const std::string& name,
                                                        std::string_view resource) {
  const auto of = [&resources](const std::string& key) {
    const auto found = resources.find(key);
    return found == resources.end() ? corev1::ResourceRequirements() : found->second.view();
  };
  auto limit = amount_in(of(name).limits(), resource);
  if (limit == 0) limit = amount_in(of(kWholePod).limits(), resource);
  return {limit, amount_in(of(name).requests(), resource)};
}

std::int64_t capacity_of(const NodeCapacity& node, std::string_view resource) {
  return resource == "cpu" ? node.cpu_milli : node.memory;
}

std::int64_t wider(std::int64_t a, std::int64_t b) {
  return a == 0 || b == 0 ? 0 : std::max(a, b);
}

}  // namespace

Allocation wanted_resources(corev1::Pod pod) {
  Allocation out;
  for (const auto& container : resizable(pod)) {
    const auto own = container.spec.resources();
    out[std::string(container.name())] = limits_and_requests(own.limits(), own.requests());
  }
  if (const auto whole = pod.spec().resources())
    out[kWholePod] = limits_and_requests(whole.limits(), whole.requests());
  return out;
}

Allocation granted_resources(corev1::Pod pod) {
  Allocation out = wanted_resources(pod);
  for (const auto& container : resizable(pod)) {
    const auto status = reported_status(pod.status(), container.name());
    if (status.container_id().empty()) continue;
    if (!status.resources()) continue;  // of before mk told
    out[std::string(container.name())] = granted_in(status);
  }
  const auto status = pod.status();
  if (out.count(kWholePod) != 0 && status.resources()) out[kWholePod] = granted_in(status);
  return out;
}

bool same_amounts(const Resources& a, const Resources& b) {
  const auto left = a.view(), right = b.view();
  return std::ranges::all_of(kResources, [&](std::string_view resource) {
    return amount_in(left.limits(), resource) == amount_in(right.limits(), resource) &&
           amount_in(left.requests(), resource) == amount_in(right.requests(), resource);
  });
}

bool same_amounts(const Allocation& a, const Allocation& b) {
  return a.size() == b.size() && std::all_of(a.begin(), a.end(), [&](const auto& entry) {
           const auto other = b.find(entry.first);
           return other != b.end() && same_amounts(entry.second, other->second);
         });
}

api::Object with_resources(corev1::Pod pod, const Allocation& resources) {
  api::Draft out(pod);
  if (const auto whole = resources.find(kWholePod); whole != resources.end())
    put_resources(out.spec().resources(), whole->second);
  for (const auto containers : {out.spec().init_containers(), out.spec().containers()}) {
    containers.for_each([&resources](corev1::Container container, auto editor) {
      const auto found = resources.find(std::string(container.name()));
      if (found != resources.end()) put_resources(editor.resources(), found->second);
    });
  }
  return out.finish();
}

std::optional<ReasonMessage> check_resize(corev1::Pod pod, const std::vector<api::Object>& others,
                                          const NodeCapacity& node) {
  for (const auto resource : kResources) {
    const auto wanted = pod_request(pod, resource), capacity = capacity_of(node, resource);
    if (wanted > capacity)
      return ReasonMessage{"Infeasible",
                           fmt::format("Node didn't have enough capacity: {}, requested: {}, capacity: {}",
                                       resource, wanted, capacity)};
  }
  for (const auto resource : kResources) {
    const auto wanted = pod_request(pod, resource), capacity = capacity_of(node, resource);
    std::int64_t used = 0;
    for (const auto& other : others) used = saturating_add(used, pod_request(other, resource));
    if (saturating_add(wanted, used) > capacity)
      return ReasonMessage{
          "Deferred",
          fmt::format("Node didn't have enough resource: {}, requested: {}, used: {}, capacity: {}", resource,
                      wanted, used, capacity)};
  }
  return std::nullopt;
}

bool restarts_for(corev1::Container container, const Allocation& from, const Allocation& to) {
  const std::string name(container.name());
  for (const auto policy : container.resize_policy()) {
    const auto resource = policy.resource_name().text();
    if (policy.restart_policy() == corev1::ResourceResizeRestartPolicy::kRestartContainer &&
        effective_amounts(from, name, resource) != effective_amounts(to, name, resource))
      return true;
  }
  return false;
}

bool resized_before(corev1::Pod pod, corev1::Pod other) {
  const auto rank = [](corev1::Pod waiting) {
    const auto pending =
        api::condition_of(waiting.status().conditions(), corev1::PodConditionType::kPodResizePending);
    // "~" sorts behind every time: the pod has only begun to wait.
    const std::string_view since = pending ? pending.last_transition_time() : "~";
    return std::tuple(-waiting.spec().priority().value_or(0), qos_class(waiting) != QosClass::kGuaranteed,
                      since);
  };
  return rank(pod) < rank(other);
}

LinuxResources widest(const LinuxResources& a, const LinuxResources& b) {
  LinuxResources out = a;
  out.cpu_shares = std::max(a.cpu_shares, b.cpu_shares);
  out.cpu_quota_us = wider(a.cpu_quota_us, b.cpu_quota_us);
  out.memory_limit = wider(a.memory_limit, b.memory_limit);
  return out;
}

}  // namespace mk::kubelet
