#include "mk/api/pod_amounts.h"

#include <algorithm>

namespace mk::api {

ResourceList read_resources(const JsonObject& list) {
  ResourceList resources;
  for (const auto& entry : list) {
    const auto* text = entry.value().if_string();
    if (auto quantity = Quantity::parse(text != nullptr ? std::string_view(*text) : ""); quantity.ok())
      resources.emplace(std::string(entry.key()), *quantity);
  }
  return resources;
}

namespace {

void add(ResourceList& to, const ResourceList& amounts) {
  for (const auto& [name, amount] : amounts) to[name] = to[name] + amount;
}

void raise(ResourceList& to, const ResourceList& amounts) {
  for (const auto& [name, amount] : amounts) to[name] = std::max(to[name], amount);
}

// All containers together; `path` is where in one its amounts are.
ResourceList container_amounts(const Json& pod_spec, std::string_view path) {
  ResourceList total, sidecars;
  for (const auto& container : list(pod_spec, "containers"))
    add(total, read_resources(object(container, path)));
  ResourceList start;  // the most that the start of the pod takes at once
  for (const auto& container : list(pod_spec, "initContainers")) {
    auto amounts = read_resources(object(container, path));
    if (str(container, "restartPolicy") == "Always") {
      add(sidecars, amounts);
      raise(start, sidecars);
    } else {
      add(amounts, sidecars);
      raise(start, amounts);
    }
  }
  add(total, sidecars);
  raise(total, start);
  return total;
}

}  // namespace

ResourceList pod_container_requests(const Json& pod_spec) {
  return container_amounts(pod_spec, "resources.requests");
}

ResourceList pod_container_limits(const Json& pod_spec) {
  return container_amounts(pod_spec, "resources.limits");
}

ResourceList pod_amounts(const Json& pod_spec, std::string_view field) {
  const auto path = "resources." + std::string(field);
  auto total = container_amounts(pod_spec, path);
  for (const auto& [name, amount] : read_resources(object(pod_spec, path))) total[name] = amount;
  for (const auto& [name, amount] : read_resources(object(pod_spec, "overhead"))) {
    // What has no limit gets none by overhead.
    if (field == "requests" || total.contains(name)) total[name] = total[name] + amount;
  }
  return total;
}

}  // namespace mk::api
