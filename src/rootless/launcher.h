#pragma once

#include <string>
#include <vector>

#include "mk/base/result.h"

namespace mk::rootless {

enum class Isolation {
  kIds,   // a user namespace with the subordinate IDs
  kNode,  // also all other namespaces, a delegated cgroup and a network
};

// Runs `mk WORDS...` as root of a new user namespace, passes signals on, and returns its exit code. The
// process must have no threads.
Result<int> launch_in_namespaces(Isolation isolation, std::vector<std::string> words);

}  // namespace mk::rootless
