#pragma once

#include <string>
#include <vector>

namespace mk::cmd {

// The entry point of the container image, which is mk under the name "mk-init". Runs the command line
// `arguments` of mk in a child process, and returns its exit code. Meanwhile it forwards signals and reaps
// orphans. For a node, it prepares the container first, and stops the pods at the end.
int run_as_init(std::vector<std::string> arguments);

}  // namespace mk::cmd
