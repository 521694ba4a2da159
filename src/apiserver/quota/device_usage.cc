#include "quota/device_usage.h"

namespace mk::apiserver {
namespace {

std::string_view controller_field(const api::Json& object, std::string_view field) {
  for (const auto& owner : api::list(object, "metadata.ownerReferences"))
    if (api::flag(owner, "controller")) return api::str(owner, field);
  return {};
}

// A claim that is being admitted has no resource version yet, and is the youngest.
std::tuple<bool, std::string_view, std::string_view> claim_age(const api::Json& claim) {
  return {api::str(claim, "metadata.resourceVersion").empty(), api::str(claim, "metadata.creationTimestamp"),
          api::str(claim, "metadata.name")};
}

// What the claim's pod already counts for. Any user can write the annotation, so the pod must exist, and it
// covers one claim only.
ResourceList covered_by_pod(Cacher& cacher, const api::Json& claim, rt::WallTime at) {
  const api::Key key(std::string(api::str(claim, "metadata.namespace")),
                     std::string(extended_claim_pod(claim)));
  if (key.name.empty()) return {};
  const auto pod = cacher.get(api::resources::kPods, key);
  if (!pod || pod.uid() != controller_field(claim, "uid")) return {};
  const auto chosen = api::str(pod.json(), "status.extendedResourceClaimStatus.resourceClaimName");
  bool covered = chosen.empty() || chosen == api::str(claim, "metadata.name");
  if (chosen.empty()) {
    cacher.resource(kQuotaDeviceClaims).for_each(key.ns, [&](const api::Object& other) {
      covered =
          other.name() == api::str(claim, "metadata.name") || extended_claim_pod(other.json()).empty() ||
          controller_field(other.json(), "uid") != pod.uid() || claim_age(other.json()) >= claim_age(claim);
      return covered;
    });
  }
  return covered ? quota_usage(api::resources::kPods, pod.json(), at) : ResourceList();
}

}  // namespace

std::string_view extended_claim_pod(const api::Json& claim) {
  const auto* mark = api::object(claim, "metadata.annotations")
                         .if_contains("resource.kubernetes.io/extended-resource-claim");
  const bool marked = mark != nullptr && *mark == "true" && controller_field(claim, "kind") == "Pod";
  return marked ? controller_field(claim, "name") : std::string_view();
}

void add_extended_devices(Cacher& cacher, const api::Json& claim, rt::WallTime at, ResourceList& usage) {
  ResourceList extended;
  for (const auto& [name, devices] : usage) {
    if (!name.ends_with(kOfDeviceClass)) continue;
    const std::string class_name = name.substr(0, name.size() - kOfDeviceClass.size());
    extended["requests." + std::string(kImplicitDeviceResource) + class_name] = devices;
    const auto device_class = cacher.get(kQuotaDeviceClasses, api::Key("", class_name));
    if (const auto resource = device_class ? api::str(device_class.json(), "spec.extendedResourceName") : "";
        !resource.empty()) {
      auto& sum = extended["requests." + std::string(resource)];
      sum = sum + devices;
    }
  }
  auto covered = covered_by_pod(cacher, claim, at);
  for (const auto& [name, devices] : extended)
    if (devices > covered[name]) usage[name] = devices - covered[name];
}

}  // namespace mk::apiserver
