#pragma once

#include "mk/controller/manager.h"
#include "mk/instance/network_settings.h"
#include "mk/instance/options.h"

namespace mk::node {

// The options of the controllers that follow from the settings alone.
controller::ManagerOptions controller_options(const instance::Options& options,
                                              const instance::NetworkSettings& network);

}  // namespace mk::node
