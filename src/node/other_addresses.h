#pragma once

#include <string>

#include "worker.h"

namespace mk::node {

// The addresses that the Node's status lacks. Those of the pool and the virtual IP move, so they are left
// out. An unpublished one counts, because a Service that requests it would otherwise spread to all nodes.
std::string other_addresses(const WorkerOptions& worker);

}  // namespace mk::node
