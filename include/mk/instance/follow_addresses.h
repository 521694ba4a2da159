#pragma once

#include <functional>

#include "mk/instance/own_addresses.h"
#include "mk/rt/clock.h"

namespace mk::instance {

// Keeps `own` equal to the machine's addresses, when the network arrives late or a lease changes, and calls
// `changed` after each change. It returns at once if --node-ip fixes them. References must outlive the task.
rt::Task<> follow_addresses(rt::Clock& clock, const Options& options, const NetworkSettings& network,
                            OwnAddresses& own, std::function<rt::Task<>()> changed);

}  // namespace mk::instance
