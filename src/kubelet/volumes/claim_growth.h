#pragma once

#include "plugins/call.h"
#include "volumes/volume.h"

namespace mk::kubelet {

// How often a mounted volume is compared with its claim; Kubernetes' kubelet looks at a quiet pod as often.
inline constexpr auto kLookAgain = std::chrono::seconds(60);

// Grows the mounted volume to a size in bytes.
using Grow = std::function<rt::Task<PluginReply>(std::int64_t bytes)>;

// Calls `grow` when the PersistentVolume has become bigger than the node's mount, and updates the claim.
rt::Task<Result<void>> grow_with_claim(VolumeContext& context, Volume& volume, VolumeSource source,
                                       Grow grow);

}  // namespace mk::kubelet
