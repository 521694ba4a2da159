#pragma once

#include "mk/instance/options.h"

namespace mk::cmd {

// For a user who is not root, moves the default paths that the user cannot use into the user's own
// directories. Commands other than `mk server` do so only if a cluster exists there, and otherwise mean the
// machine's cluster.
void apply_user_defaults(instance::Options& options, bool starts_server);

}  // namespace mk::cmd
