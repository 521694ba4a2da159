#pragma once

#include <vector>

#include "mk/api/object.h"
#include "mk/proxy/proxy.h"
#include "model.h"

namespace mk::proxy {

// Replaces the endpoints of the Service kubernetes by the external addresses of the servers' Nodes, unless
// the agent is in the servers' network. Pure.
void use_external_addresses(std::vector<ServicePort>& ports, const std::vector<api::Object>& servers,
                            const RemoteAgent& agent);

}  // namespace mk::proxy
