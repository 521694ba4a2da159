#pragma once

#include <string>

namespace mk::doctor {

struct Finding;

// How a command reaches the examined cluster. An empty member is not named.
struct Target {
  std::string kubeconfig = {}, context = {};
};

// Adds the target's flags to each command of the finding that calls the API, also between backticks. The
// shell that runs a command may have another default cluster, for example without sudo.
void name_target(Finding& finding, const Target& target);

}  // namespace mk::doctor
