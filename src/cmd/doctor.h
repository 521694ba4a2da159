#pragma once

#include <string>

#include "mk/preflight/preflight.h"

namespace mk::cmd {

// The routes whose backends' NetworkPolicies do not admit the gateway, as the server with that data directory
// has them. There are none on an agent.
preflight::CheckResults check_blocked_routes(const std::string& data_dir);

}  // namespace mk::cmd
