#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "mk/api/resource_claims.h"
#include "view/pod_view.h"

namespace mk::kubelet {

// A device of a ResourceClaim as its driver prepared it.
struct PreparedDevice {
  std::string pool, name;
  std::optional<std::string> share;
  std::vector<std::string> requests;                // of the claim; none: it belongs to all
  std::vector<std::string> cdi_devices;             // what containers get of it
  bool belongs_to(std::string_view request) const;  // "": to the claim, so it does
};

// A ResourceClaim that pods of this node use.
struct ClaimState {
  std::string uid, ns, name;
  std::set<std::string> pods;                                  // uids
  std::map<std::string, std::vector<PreparedDevice>> drivers;  // all that have a part in it
  bool prepared = false;                                       // by all of them, in this life of the kubelet

  // For one request of the claim, or for all ("").
  std::vector<std::string> cdi_devices(const std::string& request) const;
};
using ClaimStates = std::map<std::string, ClaimState>;  // by "namespace/name"

// In the form of Kubernetes' dra_manager_state: whichever kubelet comes next can take back what was prepared.
std::string to_checkpoint(const ClaimStates& claims);
Result<ClaimStates> from_checkpoint(std::string_view text);  // kInvalid

// May the pod use the claim, and who prepares it? An error reads as Kubernetes' own.
Result<ClaimState> check_claim(const api::Object& pod, const api::dra::PodClaim& wanted,
                               const api::Object& claim);

// Which requests of which ResourceClaims a container has, "" for all of a claim.
std::map<std::string, std::vector<std::string>> requests_of(const api::Object& pod,
                                                            corev1::Container container);

}  // namespace mk::kubelet
