#pragma once

#include <map>
#include <string>
#include <vector>

#include "kit/objects.h"
#include "mk/api/editors/discoveryv1.h"
#include "mk/rt/clock.h"

// What backs a Service, computed from its pods. Pure.
namespace mk::controller::endpoints {

namespace discoveryv1 = api::discoveryv1;

inline constexpr char kServiceName[] = "kubernetes.io/service-name";
inline constexpr char kManagedBy[] = "endpointslice.kubernetes.io/managed-by";
inline constexpr char kManager[] = "endpointslice-controller.k8s.io";
inline constexpr char kHeadless[] = "service.kubernetes.io/headless";
inline constexpr std::size_t kSliceMax = 100;

struct Port {
  std::string name, protocol, app_protocol;
  std::int64_t port = 0;
  auto operator<=>(const Port&) const = default;
};
using Ports = std::vector<Port>;  // sorted

struct Endpoint {
  std::string address, pod_name, pod_ns, pod_uid, node, zone, hostname;
  bool ready = false, serving = false, terminating = false;
  bool zone_hint = false, node_hint = false;  // by the Service's trafficDistribution
  bool operator==(const Endpoint&) const = default;
};

// Pods behind a service: selected, with an address, not finished.
bool backs(const api::Object& pod);
// The pod's address of a family ("IPv4", "IPv6"); "" when it has none.
std::string pod_address(const api::Object& pod, std::string_view family);
// The service's ports as this pod serves them; a named target port that the pod lacks is left out.
Ports ports_for(corev1::Service service, const api::Object& pod);
Endpoint endpoint_for(corev1::Service service, const api::Object& pod, const api::Object& node,
                      std::string_view family);

// Endpoints that share their ports, and so a slice.
using Groups = std::map<Ports, std::vector<Endpoint>>;

void write_endpoint(api::Editor<discoveryv1::Endpoint> editor, const Endpoint& endpoint);
// The entry of a slice as write_endpoint() would have got it.
Endpoint read_endpoint(discoveryv1::Endpoint entry);
void write_ports(api::Editor<api::List<discoveryv1::EndpointPort>> editor, const Ports& ports);
Ports read_ports(discoveryv1::EndpointSlice slice);  // in the slice's order

// --- slices ----------------------------------------------------------------------------------------------
struct SliceChanges {
  std::vector<api::Object> create;
  std::vector<api::Object> update;
  std::vector<api::Object> remove;
};
// The fewest writes that make `existing` (slices of one service and family) say `groups`: endpoints stay in
// the slice they are in, new ones fill up slices that change anyway, then those with room.
SliceChanges plan_slices(const api::Object& service, const std::string& family, const Groups& groups,
                         const std::vector<api::Object>& existing);

// --- the older Endpoints object
// ----------------------------------------------------------------------------- The object as it should be,
// given what is there (no object: none yet).
api::Object make_endpoints(const api::Object& service, const Groups& groups, const api::Object& present);

// Labels of an object derived from a service: the service's own, and whether it is headless.
void derive_labels(api::Editor<api::Map<std::string_view>> labels, corev1::Service service);
bool headless(corev1::Service service);

}  // namespace mk::controller::endpoints
