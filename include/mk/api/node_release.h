#pragma once

#include "mk/api/object.h"
#include "mk/base/release.h"

namespace mk::api {

// Annotation of a Node whose kubelet reports status.volumesInUse. The kubelet of mk's first release does not.
inline constexpr std::string_view kManagedAttachDetach =
    "volumes.kubernetes.io/controller-managed-attach-detach";

// The release of the Node's kubelet.
Release node_release(const Object& node);

}  // namespace mk::api
