#include "devices/extended.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "framework/types.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/editors/resourcev1.h"

namespace mk::scheduler {

using api::Object;

namespace {

constexpr std::string_view kOfClass = "deviceclass.resource.kubernetes.io/";

struct Asking {
  std::string_view container;
  std::string request;     // the name of its own
  std::int64_t count = 0;  // of devices it asks for
  bool passes = false;     // an init container: what it has is free for those after it
};

using Requests = api::Editor<api::List<api::resourcev1::DeviceRequest>>;
using Mappings = api::Editor<api::List<corev1::ContainerExtendedResourceRequest>>;

std::vector<Asking> who_asks(corev1::PodSpec spec, const std::string& resource) {
  std::vector<Asking> out;
  std::size_t index = 0;
  const auto add = [&](corev1::Container container, bool passes) {
    const auto requests = container.resources().requests();
    const auto place =
        std::ranges::count_if(requests, [&](const auto& other) { return other.first < resource; });
    Asking each{container.name(), fmt::format("container-{}-request-{}", index++, place),
                requests[resource].value_or(api::Quantity()).value(), passes};
    if (each.count > 0) out.push_back(std::move(each));
  };
  for (const auto container : spec.init_containers()) add(container, !api::is_sidecar(container));
  for (const auto container : spec.containers()) add(container, false);
  return out;
}

void add_request(const std::string& name, const std::string& device_class, std::int64_t count, Requests out) {
  const auto request = out.append();
  request.name().set(name);
  request.exactly().device_class_name().set(device_class);
  request.exactly().allocation_mode().set(api::resourcev1::DeviceAllocationMode::kExactCount);
  request.exactly().count().set(count);
}

// Containers that stay have devices of their own. An init container uses those of the ones after it, and
// shares what it needs besides with other init containers.
void add_resource(corev1::Pod pod, const std::string& resource, const std::string& device_class,
                  Requests requests, Mappings mappings) {
  const auto asking = who_asks(pod.spec(), resource);
  const auto map = [&](const Asking& who, const std::string& request) {
    const auto mapping = mappings.append();
    mapping.container_name().set(who.container);
    mapping.resource_name().set(resource);
    mapping.request_name().set(request);
  };
  std::vector<const Asking*> sharing;
  std::string shared;
  std::int64_t most = 0;
  for (std::size_t i = 0; i < asking.size(); ++i) {
    const Asking& who = asking[i];
    if (!who.passes) {
      add_request(who.request, device_class, who.count, requests);
      map(who, who.request);
      continue;
    }
    std::int64_t lacking = who.count;
    for (std::size_t k = i + 1; k < asking.size() && lacking > 0; ++k) {
      if (asking[k].passes) continue;
      map(who, asking[k].request);
      lacking -= asking[k].count;
    }
    if (lacking <= 0) continue;
    sharing.push_back(&who);
    if (lacking > most) shared = who.request;
    most = std::max(most, lacking);
  }
  if (most > 0) add_request(shared, device_class, most, requests);
  for (const Asking* who : sharing) map(*who, shared);
}

}  // namespace

ExtendedClaim make_extended_claim(const Object& pod, const std::map<std::string, std::string>& classes) {
  api::Draft<api::resourcev1::ResourceClaim> claim;
  api::Draft<corev1::PodExtendedResourceClaimStatus> status;
  for (const auto& [resource, device_class] : classes)
    add_resource(pod, resource, device_class, claim.spec().devices().requests(), status.request_mappings());
  claim.set_kind();
  claim.metadata().generate_name().set(std::string(pod.name()) + "-extended-resources-");
  claim.metadata().ns().set(pod.ns());
  claim.metadata().annotations()[kExtendedClaim].set("true");
  const auto owner = claim.metadata().owner_references().append();
  owner.api_version().set(corev1::Pod::kApiVersion);
  owner.kind().set(corev1::Pod::kKind);
  owner.name().set(pod.name());
  owner.uid().set(pod.uid());
  owner.controller().set(true);
  return {claim.finish(), status.finish()};
}

std::string class_for_resource(const api::Objects& classes, const std::string& resource) {
  Object best;
  const auto age = [](api::resourcev1::DeviceClass of) { return of.metadata().creation_timestamp(); };
  for (const Object& each : classes) {
    if (resource.starts_with(kOfClass) && resource.substr(kOfClass.size()) == each.name())
      return std::string(each.name());
    if (api::resourcev1::DeviceClass(each).spec().extended_resource_name() != resource) continue;
    if (!best || age(each) > age(best) || (age(each) == age(best) && each.name() < best.name())) best = each;
  }
  return best ? std::string(best.name()) : std::string();
}

}  // namespace mk::scheduler
