#pragma once

namespace mk {

// Part of every message that tells a machine of its removal, which makes it stop its pods. Released servers
// and stores have the same words, so they must not change.
inline constexpr const char* kRemovedFromCluster = "was removed from the cluster";

}  // namespace mk
