#pragma once

#include "mk/instance/options.h"

namespace mk::node {

// `mk server --witness`: a voter with a store and a peer port, and nothing else. Returns the exit code.
int run_witness(instance::Options options);

}  // namespace mk::node
