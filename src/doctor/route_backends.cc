#include "route_backends.h"

#include "mk/api/gateway_classes.h"

namespace mk::doctor {
namespace {

constexpr const char* kGatewayApiRoutes[] = {"httproutes", "grpcroutes.gateway.networking.k8s.io",
                                             "tlsroutes.gateway.networking.k8s.io",
                                             "tcproutes.gateway.networking.k8s.io"};

bool gateway_says(const Object& route, std::string_view type) {
  return std::ranges::any_of(api::list(route.json(), "status.parents"), [type](const api::Json& parent) {
    return api::str(parent, "controllerName") == api::kGatewayController &&
           std::ranges::any_of(api::list(parent, "conditions"), [type](const api::Json& condition) {
             return api::str(condition, "type") == type && api::str(condition, "status") == "True";
           });
  });
}

// The Gateway API and Traefik spell a reference to a Service alike. A tenant can name any namespace there, so
// another one counts only if the gateway has found its ReferenceGrant.
void add_references(const Object& route, std::string_view rules, std::string_view references,
                    std::map<RouteBackend, Object>& out) {
  const bool has_grants = gateway_says(route, "ResolvedRefs");
  for (const api::Json& rule : api::list(route.json(), rules))
    for (const api::Json& each : api::list(rule, references)) {
      const std::string ns(api::str(each, "namespace", route.ns()));
      if (api::str(each, "kind", "Service") != "Service" || (ns != route.ns() && !has_grants)) continue;
      out.try_emplace({{ns, std::string(api::str(each, "name"))},
                       api::num(each, "port"),
                       std::string(api::str(each, "port"))},
                      route);
    }
}

void add_backends(const Object& ingress, std::map<RouteBackend, Object>& out) {
  for (const auto backend : backends_of(ingress))
    out.try_emplace({{std::string(ingress.ns()), std::string(backend.name())},
                     backend.port().number(),
                     std::string(backend.port().name())},
                    ingress);
}

}  // namespace

std::vector<IngressBackend> backends_of(api::networkingv1::Ingress ingress) {
  std::vector<IngressBackend> out{ingress.spec().default_backend().service()};
  for (const auto rule : ingress.spec().rules())
    for (const auto path : rule.http().paths()) out.push_back(path.backend().service());
  // The AWS load balancer controller, among others, names actions of annotations this way.
  std::erase_if(out, [](IngressBackend each) { return !each || each.port().name() == "use-annotation"; });
  return out;
}

std::map<RouteBackend, Object> gateway_backends(const Cluster& cluster) {
  std::map<RouteBackend, Object> out;
  const auto classes = cluster.all("ingressclasses");
  for (const Object& ingress : cluster.all("ingresses")) {
    // The gateway gives an Ingress of the class nginx an address only with the setting nginx-class.
    const bool has_address = !api::networkingv1::Ingress(ingress).status().load_balancer().ingress().empty();
    if (api::is_gateway_ingress(ingress, classes, has_address)) add_backends(ingress, out);
  }
  for (const char* collection : kGatewayApiRoutes)
    for (const Object& route : cluster.all(collection))
      if (gateway_says(route, "Accepted")) add_references(route, "spec.rules", "backendRefs", out);
  for (const char* collection : kTraefikRoutes)
    for (const Object& route : cluster.all(collection))
      if (api::is_gateway_traefik_route(route, classes))
        add_references(route, "spec.routes", "services", out);
  return out;
}

}  // namespace mk::doctor
