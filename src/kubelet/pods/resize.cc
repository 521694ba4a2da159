#include "pods/resize.h"

#include <fmt/core.h>

#include <algorithm>
#include <tuple>

#include "mk/base/saturating.h"
#include "status/container_status.h"

namespace mk::kubelet {

namespace {

constexpr std::string_view kResources[] = {"cpu", "memory"};
constexpr std::string_view kParts[] = {"limits", "requests"};

Json as_container(const Json& resources) {
  return JsonObject{{"resources", resources}};
}

std::vector<ContainerRef> resizable(const Json& pod) {
  auto out = all_containers(pod);
  std::erase_if(out, [](const ContainerRef& c) { return c.kind == ContainerKind::kEphemeral; });
  return out;
}

Json resources_of(const Json& container) {
  JsonObject out;
  for (const auto part : kParts)
    if (const Json* amounts = api::find(container, "resources." + std::string(part))) out[part] = *amounts;
  return out;
}

const Json* status_of(const Json& pod, const ContainerRef& container) {
  const bool regular = container.kind == ContainerKind::kRegular;
  return find_named(api::list(pod, regular ? "status.containerStatuses" : "status.initContainerStatuses"),
                    container.name());
}

// What a status shows as granted: its resources, but the requests that the node has set aside.
Json granted_in(const Json& status) {
  Json out = resources_of(status);
  if (const Json* requests = api::find(status, "allocatedResources")) out.as_object()["requests"] = *requests;
  return out;
}

void put_resources(Json& owner, const Json& resources) {
  Json& own = owner.as_object()["resources"];
  if (!own.is_object()) own = JsonObject{};
  for (const auto part : kParts) {
    if (const Json* amounts = api::find(resources, part))
      own.as_object()[part] = *amounts;
    else
      own.as_object().erase(part);
  }
}

// A container with the resources that are in effect for the one of that name.
Json with_pod_limits(const Allocation& resources, const std::string& name) {
  const auto own = resources.find(name), whole = resources.find(kWholePod);
  Json out = as_container(own == resources.end() ? Json(JsonObject{}) : own->second);
  if (whole == resources.end()) return out;
  for (const auto resource : kResources) {
    const Json* limit = api::object(whole->second, "limits").if_contains(resource);
    if (limit != nullptr && container_amount(out, "limits", resource) == 0)
      api::set(out, "resources.limits." + std::string(resource), *limit);
  }
  return out;
}

bool amount_differs(const Json& a, const Json& b, std::string_view resource) {
  for (const auto part : kParts)
    if (container_amount(a, part, resource) != container_amount(b, part, resource)) return true;
  return false;
}

std::int64_t capacity_of(const NodeCapacity& node, std::string_view resource) {
  return resource == "cpu" ? node.cpu_milli : node.memory;
}

std::int64_t wider(std::int64_t a, std::int64_t b) {
  return a == 0 || b == 0 ? 0 : std::max(a, b);
}

}  // namespace

Allocation wanted_resources(const Json& pod) {
  Allocation out;
  for (const auto& container : resizable(pod))
    out[std::string(container.name())] = resources_of(*container.spec);
  if (const Json* spec = api::find(pod, "spec"); spec != nullptr && api::find(*spec, "resources") != nullptr)
    out[kWholePod] = resources_of(*spec);
  return out;
}

Allocation granted_resources(const Json& pod) {
  Allocation out = wanted_resources(pod);
  for (const auto& container : resizable(pod)) {
    const Json* status = status_of(pod, container);
    if (status == nullptr || api::str(*status, "containerID").empty()) continue;
    if (api::find(*status, "resources") == nullptr) continue;  // of before mk told
    out[std::string(container.name())] = granted_in(*status);
  }
  const Json* status = api::find(pod, "status");
  if (out.count(kWholePod) != 0 && status != nullptr && api::find(*status, "resources") != nullptr)
    out[kWholePod] = granted_in(*status);
  return out;
}

bool same_amounts(const Json& a, const Json& b) {
  const Json left = as_container(a), right = as_container(b);
  return std::none_of(std::begin(kResources), std::end(kResources),
                      [&](std::string_view resource) { return amount_differs(left, right, resource); });
}

bool same_amounts(const Allocation& a, const Allocation& b) {
  return a.size() == b.size() && std::all_of(a.begin(), a.end(), [&](const auto& entry) {
           const auto other = b.find(entry.first);
           return other != b.end() && same_amounts(entry.second, other->second);
         });
}

Json with_resources(const Json& pod, const Allocation& resources) {
  Json out = pod;
  Json* spec = out.as_object().if_contains("spec");
  if (const auto whole = resources.find(kWholePod); whole != resources.end() && spec != nullptr)
    put_resources(*spec, whole->second);
  for (const char* field : {"initContainers", "containers"}) {
    Json* list = spec == nullptr ? nullptr : spec->as_object().if_contains(field);
    if (list == nullptr || !list->is_array()) continue;
    for (Json& container : list->as_array()) {
      const auto found = resources.find(std::string(api::str(container, "name")));
      if (found != resources.end()) put_resources(container, found->second);
    }
  }
  return out;
}

std::optional<ReasonMessage> check_resize(const Json& pod, const std::vector<const Json*>& others,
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
    for (const Json* other : others) used = saturating_add(used, pod_request(*other, resource));
    if (saturating_add(wanted, used) > capacity)
      return ReasonMessage{
          "Deferred",
          fmt::format("Node didn't have enough resource: {}, requested: {}, used: {}, capacity: {}", resource,
                      wanted, used, capacity)};
  }
  return std::nullopt;
}

bool restarts_for(const Json& container, const Allocation& from, const Allocation& to) {
  const std::string name(api::str(container, "name"));
  const Json before = with_pod_limits(from, name), after = with_pod_limits(to, name);
  for (const Json& policy : api::list(container, "resizePolicy"))
    if (api::str(policy, "restartPolicy") == "RestartContainer" &&
        amount_differs(before, after, api::str(policy, "resourceName")))
      return true;
  return false;
}

bool resized_before(const Json& pod, const Json& other) {
  const auto rank = [](const Json& waiting) {
    std::string since = "~";  // behind every time: it has only begun to wait
    for (const Json& condition : api::list(waiting, "status.conditions"))
      if (api::str(condition, "type") == "PodResizePending")
        since = api::str(condition, "lastTransitionTime");
    return std::tuple(-api::num(waiting, "spec.priority"), qos_class(waiting) != QosClass::kGuaranteed,
                      std::move(since));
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
