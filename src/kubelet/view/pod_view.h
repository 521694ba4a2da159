#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "mk/api/json.h"
#include "mk/api/pods.h"
#include "mk/host/text.h"
#include "mk/rt/clock.h"
#include "names/kubelet.h"

// Reading a pod: the few questions that every part of the kubelet asks.
namespace mk::kubelet {

namespace corev1 = api::corev1;
namespace metav1 = api::metav1;
using api::Json;
using api::JsonArray;
using api::JsonObject;
using api::text;

enum class ContainerKind { kInit, kSidecar, kRegular, kEphemeral };

struct ContainerRef {
  corev1::Container spec;  // also of an ephemeral container, which has the same fields
  ContainerKind kind;
  std::string_view name() const { return spec.name(); }
};

// Init containers and sidecars in their order, then the regular ones, then the ephemeral ones. The views
// live as long as `pod`.
std::vector<ContainerRef> all_containers(corev1::Pod pod);
std::vector<ContainerRef> init_containers(corev1::Pod pod);
std::vector<ContainerRef> regular_containers(corev1::Pod pod);
corev1::Container find_container_spec(corev1::Pod pod, std::string_view name);  // absent: there is none
bool is_sidecar(corev1::Pod pod, std::string_view name);
// The entry of that container in one of the three lists of the pod's status; absent: there is none.
corev1::ContainerStatus reported_status(corev1::PodStatus status, std::string_view name);
std::map<std::string_view, corev1::ContainerStatus> reported_statuses(corev1::PodStatus status);  // by name

// Does `container` start again after it ended with `exit_code`?
bool restarts_after(corev1::Pod pod, const ContainerRef& container, int exit_code);

// Of a read-only volumeMount: also where it is only wished for, as every node can.
bool wants_recursive_read_only(corev1::VolumeMount mount);

bool host_network(corev1::Pod pod);
std::chrono::seconds grace_period(corev1::Pod pod);  // of the deletion if there is one, else of the spec
// Seconds from a pod's spec, limited so that adding them to a time cannot overflow.
std::chrono::seconds bounded_seconds(std::int64_t seconds);
std::string pod_key(corev1::Pod pod);    // "ns/name"
std::string full_name(corev1::Pod pod);  // "name_ns(uid)", as Kubernetes' messages spell a pod

// The object is present and not {}.
inline bool has_fields(api::View object) {
  return !api::Map<api::Value>(object.as_value()).empty();
}
std::string_view service_account_of(corev1::Pod pod);

}  // namespace mk::kubelet
