#pragma once

#include "facts.h"
#include "mk/api/views/networkingv1.h"

namespace mk::doctor {

inline constexpr const char* kTraefikRoutes[] = {"ingressroutes.traefik.io", "ingressroutetcps.traefik.io",
                                                 "ingressrouteudps.traefik.io"};

using IngressBackend = api::networkingv1::IngressServiceBackend;
std::vector<IngressBackend> backends_of(api::networkingv1::Ingress ingress);

// A port of a Service to which an Ingress or a route leads.
struct RouteBackend {
  api::Key service;
  std::int64_t port = 0;
  std::string port_name = {};  // instead of the number
  auto operator<=>(const RouteBackend&) const = default;
};

// The backends of the Ingresses and routes that mk's gateway serves, each with the first that names it.
std::map<RouteBackend, Object> gateway_backends(const Cluster& cluster);

}  // namespace mk::doctor
