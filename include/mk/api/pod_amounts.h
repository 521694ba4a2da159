#pragma once

#include <map>
#include <string>

#include "mk/api/json.h"
#include "mk/api/quantity.h"

// The requests and limits of a pod, added up from its tree.
namespace mk::api {

using ResourceList = std::map<std::string, Quantity, std::less<>>;

// The quantities of a JSON map; what does not parse is left out (decoding has refused it already).
ResourceList read_resources(const JsonObject& list);

// What the containers of a pod ask for together, as the scheduler counts it (sidecars, init containers).
ResourceList pod_container_requests(const Json& pod_spec);
ResourceList pod_container_limits(const Json& pod_spec);
// What a whole pod asks for ("requests") or may take ("limits"): its containers, what is set for the pod as
// such instead, and its overhead.
ResourceList pod_amounts(const Json& pod_spec, std::string_view field);

}  // namespace mk::api
