#pragma once

#include "mk/api/object.h"
#include "mk/api/views/networkingv1.h"

// The classes by which Ingresses and routes choose mk's gateway. `classes` is a range of IngressClasses.
namespace mk::api {

inline constexpr const char* kIngressController = "mk.gateway/ingress";
inline constexpr const char* kGatewayController = "mk.gateway/gateway";
inline constexpr const char* kOwnClass = "mk";  // of Ingresses and Gateways
inline constexpr std::string_view kIsDefaultIngressClass = "ingressclass.kubernetes.io/is-default-class";

// Traefik's routes have the same field and annotation.
inline std::string_view ingress_class_of(const Object& ingress) {
  const std::string_view name = view_of<networkingv1::Ingress>(ingress).spec().ingress_class_name();
  return name.empty() ? ingress.annotation("kubernetes.io/ingress.class") : name;
}

// An Ingress without a class belongs to the default one. "traefik", k3s' own, means the gateway too while
// there is no such class, and so does "nginx" if the settings say so.
bool is_gateway_ingress(const Object& ingress, const auto& classes, bool serves_nginx = false) {
  const std::string_view name = ingress_class_of(ingress);
  for (const Object& each : classes) {
    const bool is_own = networkingv1::IngressClass(each).spec().controller() == kIngressController;
    if (name.empty() && is_own && each.annotation(kIsDefaultIngressClass) == "true") return true;
    if (!name.empty() && each.name() == name) return is_own;
  }
  return name == "traefik" || (serves_nginx && name == "nginx");
}

bool has_traefik_class(const auto& classes) {
  for (const Object& each : classes)
    if (networkingv1::IngressClass(each).spec().controller() == "traefik.io/ingress-controller") return true;
  return false;
}

// For an IngressRoute, an IngressRouteTCP or an IngressRouteUDP.
bool is_gateway_traefik_route(const Object& route, const auto& classes) {
  const std::string_view name = ingress_class_of(route);
  return name == kOwnClass || ((name.empty() || name == "traefik") && !has_traefik_class(classes));
}

}  // namespace mk::api
