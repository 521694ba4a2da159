#pragma once

#include <string>

#include "kubeconfig_choice.h"

namespace mk::cmd {

// Makes new join tokens of the chosen kinds and says what follows from it. `wanted`: the servers' new one;
// "": random. The exit code.
int rotate_tokens(const KubeconfigChoice& kubeconfig, bool agent, bool server, const std::string& wanted);

}  // namespace mk::cmd
