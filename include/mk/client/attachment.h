#pragma once

#include <string>
#include <string_view>

namespace mk::client {

// The name of the VolumeAttachment of a CSI volume on a node: the controller that makes the object and the
// kubelet that may only get it by name come to the same one (as Kubernetes makes it).
std::string attachment_name(const std::string& handle, const std::string& driver, const std::string& node);

// Annotation of a Node whose kubelet reports status.volumesInUse.
inline constexpr std::string_view kManagedAttachDetach =
    "volumes.kubernetes.io/controller-managed-attach-detach";

// The name of a CSI volume in a Node's status.volumesAttached and status.volumesInUse.
inline std::string unique_volume_name(const std::string& driver, const std::string& handle) {
  return "kubernetes.io/csi/" + driver + "^" + handle;
}

}  // namespace mk::client
