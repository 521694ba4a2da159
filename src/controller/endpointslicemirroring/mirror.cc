#include "endpointslicemirroring/mirror.h"

#include <map>

#include "endpointslice/endpoints.h"
#include "kit/objects.h"
#include "mk/api/editors/discoveryv1.h"
#include "mk/base/ip.h"

namespace mk::controller::mirror {

namespace discoveryv1 = api::discoveryv1;

using api::Object;

namespace {

constexpr std::size_t kPlanBytes = 4 << 20;  // of metadata in the slices that one plan writes

void write_mirrored(api::Editor<discoveryv1::Endpoint> endpoint, corev1::EndpointAddress address,
                    bool ready) {
  // Endpoints may spell an IPv6 address in any way, but a slice takes only the canonical form.
  const auto ip = IpAddress::parse(address.ip());
  endpoint.addresses().append().set(ip ? ip->str() : std::string(address.ip()));
  endpoint.conditions().ready().set(ready);
  api::set_unless_empty(endpoint.hostname(), address.hostname());
  api::set_unless_empty(endpoint.node_name(), address.node_name());
  endpoint.target_ref().set(address.target_ref());
}

// A slice's ports; without a protocol in the older object they speak TCP.
endpoints::Ports mirrored_ports(corev1::EndpointSubset subset) {
  endpoints::Ports ports;
  for (const auto port : subset.ports())
    ports.push_back({std::string(port.name()),
                     std::string(port.protocol().value_or(corev1::Protocol::kTcp).text()),
                     std::string(port.app_protocol()), port.port()});
  return ports;
}

using FamilyAndPorts = std::pair<std::string, endpoints::Ports>;
using Addresses = std::vector<std::pair<corev1::EndpointAddress, bool>>;  // and whether each is ready

std::map<FamilyAndPorts, Addresses> wanted_slices(corev1::Endpoints endpoints) {
  std::map<FamilyAndPorts, Addresses> wanted;
  for (const auto subset : endpoints.subsets()) {
    const auto ports = mirrored_ports(subset);
    std::map<std::string, Addresses*> by_family;  // so that the ports are not compared for each address
    for (const bool ready : {true, false}) {
      for (const auto address : ready ? subset.addresses() : subset.not_ready_addresses()) {
        const std::string family = words_of(family_of(address.ip())).name;
        Addresses*& slice = by_family[family];
        if (slice == nullptr) slice = &wanted[{family, ports}];
        if (slice->size() < kEndpointsMax) slice->emplace_back(address, ready);
      }
    }
  }
  return wanted;
}

// `present` is empty for a new slice.
Object mirrored_slice(const Object& endpoints, const Object& present, const FamilyAndPorts& key,
                      const Addresses& addresses) {
  api::Draft<discoveryv1::EndpointSlice> slice(present);
  const auto metadata = slice.metadata();
  if (!present) {
    slice.set_kind();
    metadata.generate_name().set(std::string(endpoints.name()) + "-");
    metadata.ns().set(endpoints.ns());
    add_controller(metadata, endpoints, api::Gvk{"", "v1", "Endpoints"});
    slice.address_type().set_text(key.first);
    endpoints::write_ports(slice.ports(), key.second);
  }
  metadata.labels().set(api::metadata_of(endpoints).labels());
  metadata.labels()[endpoints::kServiceName].set(endpoints.name());
  metadata.labels()[endpoints::kManagedBy].set(kManager);
  metadata.annotations().erase();
  for (const auto& [name, value] : api::metadata_of(endpoints).annotations())
    if (name != "kubectl.kubernetes.io/last-applied-configuration") metadata.annotations()[name].set(value);
  slice.endpoints().clear();
  for (const auto& [address, ready] : addresses) write_mirrored(slice.endpoints().append(), address, ready);
  return slice.finish();
}

}  // namespace

bool wants_mirror(const Object& endpoints, const Object& service) {
  if (!endpoints || !service || endpoints.deleting()) return false;
  if (!corev1::Service(service).spec().selector().empty()) return false;
  if (endpoints.label("endpointslice.kubernetes.io/skip-mirror") == "true") return false;
  if (corev1::Endpoints(endpoints).metadata().annotations().contains(
          "control-plane.alpha.kubernetes.io/leader"))
    return false;
  return corev1::Service(service).spec().type() != corev1::ServiceType::kExternalName;
}

Changes plan(const Object& endpoints, const std::vector<Object>& existing) {
  Changes changes;
  auto wanted = wanted_slices(endpoints);
  // Every slice repeats the labels and annotations, and there may be thousands of slices.
  const std::size_t most = kPlanBytes / (api::metadata_of(endpoints).json().size() + 1) + 1;
  for (const auto& slice : existing) {
    const auto found = wanted.find(
        {std::string(discoveryv1::EndpointSlice(slice).address_type().text()), endpoints::read_ports(slice)});
    if (found == wanted.end()) {
      changes.remove.push_back(slice);
      continue;
    }
    auto changed = mirrored_slice(endpoints, slice, found->first, found->second);
    if (!api::same_content(changed, slice) && changes.update.size() < most)
      changes.update.push_back(std::move(changed));
    wanted.erase(found);
  }
  for (const auto& [key, addresses] : wanted)
    if (changes.create.size() < most) changes.create.push_back(mirrored_slice(endpoints, {}, key, addresses));
  return changes;
}

}  // namespace mk::controller::mirror
