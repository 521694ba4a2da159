#pragma once

#include <vector>

#include "ingress/translation.h"
#include "mk/api/gateway_classes.h"

// From Ingresses to the table of routes. Pure.
namespace mk::gateway {

// On mk's IngressClass, it gives the default of the setting namespace-isolation. Earlier releases made the
// class without it.
inline constexpr const char* kIsolationAnnotation = "mk.io/namespace-isolation";

// The class that mk makes; the cluster's default one if there is no other.
api::Object ingress_class(bool is_default, bool enforces_isolation);

// Beside a real Traefik, the gateway takes only Middlewares, ServersTransports, TLSOptions other than the
// default one, and routes of the class "mk".
bool is_our_traefik_object(const api::Object& object, const api::Objects& classes);

// `ingresses`: those of this gateway. Where two want the same, the older one has it. All other routes must be
// there already: the default backends are behind them. The routes of an Ingress whose protection cannot be
// enforced are forbidden. The IngressRoutes and the settings of the environment are added too.
Report add_ingresses(std::vector<api::Object> ingresses, const World& world, Table& out,
                     const Environment& environment = {});

}  // namespace mk::gateway
