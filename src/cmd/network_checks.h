#pragma once

#include <string>
#include <vector>

#include "kubeconfig_choice.h"
#include "mk/base/result.h"

namespace mk::cmd {

// Asks all Ready nodes to check their pod network, and waits until their conditions show the results. Returns
// the nodes that did not answer in time.
Result<std::vector<std::string>> repeat_network_checks(const KubeconfigChoice& kubeconfig);

}  // namespace mk::cmd
