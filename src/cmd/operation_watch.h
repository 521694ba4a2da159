#pragma once

#include <string>
#include <vector>

#include "kubeconfig_choice.h"
#include "mk/volumes/operation.h"

namespace mk::cmd {

// Returns these VolumeOperations once each has ended or stalled. A terminal shows their progress meanwhile.
// The watch outlasts a restart of the server.
Result<std::vector<mk::volumes::Operation>> watch_operations(const KubeconfigChoice& kubeconfig,
                                                             const std::vector<std::string>& names);

}  // namespace mk::cmd
