#pragma once

#include <map>
#include <string>

#include "mk/api/object.h"

// Extended resources ("example.com/gpu") that no device plugin of a node has, but a DeviceClass stands for:
// the pod gets a ResourceClaim for them, and need not know of that.
namespace mk::scheduler {

inline constexpr std::string_view kExtendedClaim = "resource.kubernetes.io/extended-resource-claim";

struct ExtendedClaim {
  api::Object claim;   // not created yet
  api::Object status;  // the pod's extendedResourceClaimStatus, without the name of the claim
};

// `classes`: names of DeviceClasses by resource. Pure.
ExtendedClaim make_extended_claim(const api::Object& pod, const std::map<std::string, std::string>& classes);

// The class that stands for a resource: the newest that names it, or the one that it names itself; "": none.
std::string class_for_resource(const api::Objects& classes, const std::string& resource);

}  // namespace mk::scheduler
