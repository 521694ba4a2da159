#pragma once

#include "ingress/dialects.h"

namespace mk::gateway {

// A path of an Ingress with nginx's annotation "canary": it takes a share of the requests of another Ingress.
struct Canary {
  api::Object ingress;
  Route route;
};

// Attaches each canary to the route of its namespace with the same host and path, whose steps then apply to
// both backends. A route takes one canary.
void add_canaries(const std::vector<Canary>& canaries, Translation& translation);

}  // namespace mk::gateway
