#pragma once

#include "mk/instance/settings.h"

// The checks of single settings' values, which settings.cc attaches to their declarations.
namespace mk::instance {

Result<void> check_shutdown(Options& options);
Result<void> check_heartbeat(Options& options);
Result<void> check_mdns(Options& options);
Result<void> check_published(Options& options);
Result<void> check_routed(Options& options);
Result<void> check_gateway(Options& options);
Result<void> check_trash_retention(Options& options);
Result<void> check_devices(Options& options);
Result<void> check_list_limits(Options& options);
Result<void> parse_memory_limit(Options& options);

}  // namespace mk::instance
