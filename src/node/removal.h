#pragma once

#include <functional>
#include <memory>

#include "mk/instance/options.h"
#include "mk/instance/process.h"

namespace mk::node {

// Runs a server or an agent, and returns its exit code. Pods outlive mk, but the cluster replaces those of a
// machine that it has removed. So they are stopped if the role cannot start for that reason, or calls
// exit_as_removed().
using MakeRole = std::function<std::unique_ptr<instance::Role>(instance::Process&)>;
int run_unless_removed(const instance::Options& options, const MakeRole& make_role);

// No other refusal proves a removal.
bool is_removal(const Error& error);

// Stops the role as SIGTERM does, then the pods. The role's start() must have returned.
void exit_as_removed(const Error& why);

}  // namespace mk::node
