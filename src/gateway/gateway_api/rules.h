#pragma once

#include <set>
#include <string>
#include <vector>

#include "gateway_api/listeners.h"
#include "gateway_api/policies.h"

namespace mk::gateway {

// The rules of a route of any kind.
struct Rules {
  std::vector<Route> routes;  // without hosts and ports
  std::set<api::Key> services;
  Fault unsupported;  // it asks for something that there is not
  Fault unresolved;   // it refers to something that is not there
};

Rules read_rules(const std::string& kind, const api::Object& route, const Policies& policies,
                 const GatewayWorld& world);

}  // namespace mk::gateway
