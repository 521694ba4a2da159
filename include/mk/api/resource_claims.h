#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "mk/api/object.h"
#include "mk/api/types.h"

namespace mk::api::corev1 {
class PodResourceClaim;
}

namespace mk::api::resourcev1 {
class DeviceTaint;
class DeviceToleration;
}  // namespace mk::api::resourcev1

// Dynamic resource allocation: what controllers, scheduler and kubelet ask of pods and ResourceClaims. All
// pure.
namespace mk::api::dra {

inline const Gvr kResourceClaims{"resource.k8s.io", "v1", "resourceclaims"},
    kTemplates{"resource.k8s.io", "v1", "resourceclaimtemplates"},
    kSlices{"resource.k8s.io", "v1", "resourceslices"},
    kDeviceClasses{"resource.k8s.io", "v1", "deviceclasses"},
    kTaintRules{"resource.k8s.io", "v1", "devicetaintrules"};

// On claims while they are allocated.
inline constexpr std::string_view kFinalizer = "resource.kubernetes.io/delete-protection";
// On claims that were made from a template: the name in the pod's spec.
inline constexpr std::string_view kPodClaimName = "resource.kubernetes.io/pod-claim-name";

// A ResourceClaim that a pod names.
struct PodClaim {
  std::string name;       // in the pod; "": it stands for extended resources
  std::string claim;      // the ResourceClaim's
  bool must_own = false;  // it was made for this pod
};
// kConflict: a claim has not been made from its template yet.
Result<std::vector<PodClaim>> claims_of(const Object& pod);
// The ResourceClaim of one of spec.resourceClaims; "": there is none (yet).
std::string claim_name(const Object& pod, corev1::PodResourceClaim wanted);

// An error reads as Kubernetes' own.
Result<void> check_owner(const Object& pod, const Object& claim);
bool reserved_for(const Object& claim, std::string_view pod_uid);

// Does a claim's toleration hold for a device's taint, whatever its tolerationSeconds?

bool tolerates_taint(resourcev1::DeviceToleration toleration, resourcev1::DeviceTaint taint);
// A ResourceSlice whose devices have the taints of DeviceTaintRules too.
Object with_taint_rules(Object slice, const Objects& rules);

}  // namespace mk::api::dra
