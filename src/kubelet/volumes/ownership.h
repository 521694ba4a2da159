#pragma once

#include <optional>
#include <string>

#include "env/environment.h"

namespace mk::kubelet {

// The pod's spec.securityContext.fsGroup.
std::optional<std::int64_t> fs_group(corev1::Pod pod);

// Gives a directory to a group and lets what is made in it belong to the group, too. Blocking.
Result<void> own_by_group(const std::string& path, std::int64_t gid);

// The same for everything below, files too; follows no link and never leaves the file system. A file that
// cannot be changed (on a file system without owners, for example) is logged and left. Blocking.
Result<void> own_tree_by_group(const std::string& path, std::int64_t gid);

// Applies the pod's fsGroup, if it has one, according to its fsGroupChangePolicy. Blocking.
Result<void> apply_fs_group(const std::string& path, corev1::Pod pod);

}  // namespace mk::kubelet
