#pragma once

#include <functional>

#include "mk/instance/own_addresses.h"
#include "mk/rt/clock.h"

namespace mk::node {

// Keeps `own` equal to the machine's addresses, when the network arrives late or a lease changes, and calls
// `changed` after each change. It returns at once if --node-ip fixes them. References must outlive the task.
rt::Task<> follow_addresses(rt::Clock& clock, const instance::Options& options,
                            const instance::NetworkSettings& network, instance::OwnAddresses& own,
                            std::function<rt::Task<>()> changed);

// Saves the URL that `mk token create --print-join-command` prints.
void write_join_url(const instance::Options& options, const instance::OwnAddresses& own, int api_port);

}  // namespace mk::node
