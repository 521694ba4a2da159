#pragma once

#include "mk/base/result.h"
#include "mk/instance/options.h"
#include "mk/rt/clock.h"

namespace mk::node {

// What a server decides and checks before it creates a cluster: it refuses if the machine had one before,
// chooses IPv6 ranges if the machine has no IPv4, and compares the ranges with the machine's networks. It
// writes nothing, and does nothing for a server that joins or that has started before.
rt::Task<Result<void>> prepare_first_start(rt::Clock& clock, instance::Options& options);

}  // namespace mk::node
