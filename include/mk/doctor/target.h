#pragma once

#include <string>

namespace mk {
struct Finding;
}

namespace mk::doctor {

// How a command reaches the examined cluster. An empty member is not named.
struct Target {
  std::string kubeconfig = {}, context = {};
};

// Binds the finding's commands to the target, for a caller that renders it without an AdviceReader.
void name_target(Finding& finding, const Target& target);

}  // namespace mk::doctor
