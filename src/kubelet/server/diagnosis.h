#pragma once

#include <map>
#include <string>
#include <vector>

#include "mk/api/json.h"
#include "mk/runtime/runtime.h"
#include "names/kubelet.h"
#include "stats/volume_use.h"

// The answer of /diagnosis: what `mk doctor` needs and only the node knows.
namespace mk::kubelet {

// Blocks. `volumes` is by the pod's uid.
api::Json diagnosis_of(const std::vector<PodUsage>& pods,
                       const std::map<std::string, std::vector<VolumeReport>>& volumes);

}  // namespace mk::kubelet
