#pragma once

#include "admin.h"
#include "mk/runtime/pushed_images.h"

namespace mk::cmd {

// Without its pushed image, a workload's next pod would ask a registry, where a stranger may own the name.
// kConflict: a pod or a workload names the image, even a workload that has no pod at present.
Result<void> check_no_workload_names(const KubeconfigChoice& kubeconfig, const runtime::PushedImage& image);

// The sum of the sizes of the pushed images that no workload and no unfinished pod names.
Result<std::int64_t> unused_pushed_bytes(const KubeconfigChoice& kubeconfig);

}  // namespace mk::cmd
