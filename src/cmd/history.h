#pragma once

#include <string>

#include "kubeconfig_choice.h"

namespace mk::cmd {

// The last lines of `mk doctor`: what has failed in the last day, and where to read more. The text is empty
// if nothing has, or if the history cannot be read.
std::string recent_failures(const KubeconfigChoice& kubeconfig);

}  // namespace mk::cmd
