#pragma once

#include "mk/base/result.h"
#include "mk/node/options.h"

namespace mk::cmd {

// Adds the settings of options.profile to those that were given, which take precedence. The API server and
// the controllers apply their own parts. kInvalid: there is no such profile.
Result<void> apply_profile(node::Options& options);

}  // namespace mk::cmd
