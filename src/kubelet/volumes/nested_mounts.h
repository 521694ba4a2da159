#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "mk/base/result.h"
#include "view/pod_view.h"

// Mounts below other mounts. The OCI runtime cannot create a mount point in a read-only volume, so the
// kubelet creates those in the volumes whose files it writes.
namespace mk::kubelet {

struct NestedMount {
  std::size_t index = 0;     // of the inner mount in the container's volumeMounts
  std::string outer_volume;  // the name of the nearest volume around it
  std::string path;          // relative to that volume
};
// Mounts below a subPath are left out: they would not survive an update of the volume. Pure.
std::vector<NestedMount> nested_mounts(corev1::Container container);
// The mount points that any container of the pod needs in a volume, relative to the volume. Pure.
std::set<std::string> mount_points_in(corev1::Pod pod, std::string_view volume);

// Creates `path` in the volume as a directory or an empty file, whichever `source` is. Blocking.
Result<void> make_mount_point(const std::string& volume_root, const std::string& path,
                              const std::string& source);

}  // namespace mk::kubelet
