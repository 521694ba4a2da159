#pragma once

#include <string>
#include <vector>

#include "mk/instance/options.h"

// Commands of a user who is not root. Each function runs `mk WORDS...` again as root of a new user namespace,
// and returns its exit code. The process must have no threads yet. Errors have been printed.
namespace mk::node {

int run_rootless_server(const instance::Options& options, const std::vector<std::string>& words);
int run_rootless_check(const instance::Options& options, const std::vector<std::string>& words, bool is_json);
// For a command that changes the files of a rootless node, which belong to subordinate IDs.
int run_with_subordinate_ids(const std::vector<std::string>& words);

}  // namespace mk::node
