#pragma once

#include "ingress/translation.h"

namespace mk::gateway {

// Gives the table the limits of Traefik's chart and of the Service mk-gateway. They hold at every address
// of the gateway, and admit the cluster's pods and nodes. Call this when the table has its bindings.
void limit_clients(Translation& translation);

}  // namespace mk::gateway
