#pragma once

#include <vector>

#include "world.h"

// From Ingresses to the table of routes. Pure.
namespace mk::gateway {

inline constexpr const char* kController = "mk.gateway/ingress";

// The class that mk makes; the cluster's default one if there is no other.
api::Json ingress_class(bool is_default);

// Is the Ingress for this gateway? It says so by its class; one without a class belongs to the default one.
// "traefik", k3s' own, means this one too while there is no such class.
bool is_ours(const api::Object& ingress, const api::Objects& classes);

// `ingresses`: those of this gateway. Where two want the same, the older one has it. All other routes must be
// there already: the default backends are behind them. The routes of an Ingress with protective annotations
// are forbidden.
void add_ingresses(std::vector<api::Object> ingresses, const World& world, Table& out);

}  // namespace mk::gateway
