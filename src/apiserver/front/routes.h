#pragma once

#include "requests/request_info.h"
#include "resources/resource_ref.h"

namespace mk::apiserver {

// Refuses a resource request that Kubernetes has no route for: 404 for the path, 405 for the method. A
// request that passes is carried out exactly as it was authorized, with no part of its path ignored.
// `resource` is nullptr if the path names no served resource.
Result<void> check_route(const ResourceRef& resource, const RequestInfo& info);

// Refuses a request for an aggregated API server that the server could take for another request than the one
// that was authorized.
Result<void> check_forwarded_route(const RequestInfo& info);

}  // namespace mk::apiserver
