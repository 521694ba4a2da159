#pragma once

#include <vector>

#include "ingress/stream_routes.h"

namespace mk::gateway {

// Adds the routes to the table's tunnels, and their entry points to its bindings. One route has each host of
// a port, and the others get a finding. Call this when the table has all HTTP routes. Pure.
void add_stream_routes(std::vector<StreamRoute> routes, Translation& translation);

}  // namespace mk::gateway
