#include "gateway_api/gateways.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "gateway_api/policies.h"
#include "gateway_api/routes.h"
#include "gateway_api/unknown_fields.h"
#include "mk/base/fault.h"

namespace mk::gateway {

using api::Json;
using api::Object;

namespace {

// Names of the Gateway API, in their order.
constexpr std::string_view kFeatures[] = {"BackendTLSPolicy",
                                          "BackendTLSPolicySANValidation",
                                          "GRPCRoute",
                                          "GRPCRouteNamedRouteRule",
                                          "Gateway",
                                          "GatewayAddressEmpty",
                                          "GatewayBackendClientCertificate",
                                          "GatewayHTTPListenerIsolation",
                                          "GatewayHTTPSListenerDetectMisdirectedRequests",
                                          "GatewayPort8080",
                                          "HTTPRoute",
                                          "HTTPRoute303RedirectStatusCode",
                                          "HTTPRoute307RedirectStatusCode",
                                          "HTTPRoute308RedirectStatusCode",
                                          "HTTPRouteBackendProtocolH2C",
                                          "HTTPRouteBackendProtocolWebSocket",
                                          "HTTPRouteBackendRequestHeaderModification",
                                          "HTTPRouteBackendTimeout",
                                          "HTTPRouteBackendURLRewrite",
                                          "HTTPRouteCORS",
                                          "HTTPRouteHostRewrite",
                                          "HTTPRouteMethodMatching",
                                          "HTTPRouteNamedRouteRule",
                                          "HTTPRouteParentRefPort",
                                          "HTTPRoutePathRedirect",
                                          "HTTPRoutePathRewrite",
                                          "HTTPRoutePortRedirect",
                                          "HTTPRouteQueryParamMatching",
                                          "HTTPRouteRequestMirror",
                                          "HTTPRouteRequestMultipleMirrors",
                                          "HTTPRouteRequestPercentageMirror",
                                          "HTTPRouteRequestTimeout",
                                          "HTTPRouteResponseHeaderModification",
                                          "HTTPRouteSchemeRedirect",
                                          "ListenerSet",
                                          "ReferenceGrant",
                                          "TCPRoute",
                                          "TLSRoute",
                                          "TLSRouteModeMixed",
                                          "TLSRouteModeTerminate"};

// Accepted, and what it can do.
Object judge_class(const Object& gateway_class, const std::string& now) {
  const Json& json = gateway_class.json();
  Conditions conditions(api::list(json, "status.conditions"), gateway_class.generation(), now);
  const bool plain = api::find(json, "spec.parametersRef") == nullptr;
  conditions.add("Accepted", plain, plain ? "Accepted" : "InvalidParameters",
                 plain ? "" : "parametersRef is not supported");
  api::JsonArray features;
  for (const auto name : kFeatures) features.push_back(api::JsonObject{{"name", api::text(name)}});
  return gateway_class.with([&](Json& out) {
    out.as_object()["status"] =
        api::JsonObject{{"conditions", conditions.all()}, {"supportedFeatures", std::move(features)}};
  });
}

void add_listeners(std::vector<Parent>& parents, Table& out) {
  std::set<Door> doors;
  std::map<std::size_t, std::set<int>> own_ports;  // by Gateway
  for (Parent& parent : parents) {
    if (parent.refused) continue;
    for (Listener& listener : parent.listeners) {
      const int port = listener.door;
      const Parent& gateway = parents[parent.gateway];
      // A Gateway keeps its address while a certificate is missing.
      if (gateway.space != kNodePorts && !listener.refused) own_ports[parent.gateway].insert(port);
      if (!listener.works()) continue;
      const bool speaks_http = listener.protocol.starts_with("HTTP");
      if (!is_web_port(port) && !gateway.given.missing && (speaks_http || listener.attached > 0))
        doors.insert({port, listener.encrypted()});
      if (listener.protocol == "HTTPS") out.own_hosts.push_back({as_host(listener.hostname), port});
      const std::string ns(gateway.object.ns());
      if (!listener.hostname.empty() && is_web_port(port))
        out.claims.push_back({parent.object, ns, as_host(listener.hostname)});
      for (Certificate& each : listener.certificates) each.ns = ns;
      std::move(listener.certificates.begin(), listener.certificates.end(),
                std::back_inserter(out.certificates));
    }
  }
  out.doors.assign(doors.begin(), doors.end());
  for (auto& [gateway, ports] : own_ports)
    out.own_addresses.push_back({parents[gateway].object, std::move(ports), parents[gateway].requested});
}

// Returns the route with its status.
Object add_route_object(const std::string& kind, const Object& object, std::vector<Parent>& parents,
                        Policies& policies, const GatewayWorld& world, Table& out) {
  const std::size_t routes = out.routes.size(), tunnels = out.tunnels.size();
  Rules rules;
  RouteReader reader(kind, object, rules, parents, world);
  if (!reader.has_parent()) return reader.judge();  // it belongs to another controller
  Object judged;
  const Fault fault = world.run(object, [&] {
    rules = read_rules(kind, object, policies, world);
    judged = reader.judge();
    reader.add_routes(out);
  });
  if (!fault) {
    if (!rules.unsupported) report_unknown_fields(kind, object, *world.findings);
    for (const api::Key& gateway : reader.gateways())
      for (const api::Key& service : rules.services) policies.lead(gateway, service);
    return judged;
  }
  out.routes.resize(routes);
  out.tunnels.resize(tunnels);
  reader.withdraw();
  rules = {{}, {}, fault, {}};
  const auto refused =
      contain("gateway status", kind + " " + object.key().str(), [&] { return reader.judge(); });
  return refused.ok() ? *refused : object;
}

}  // namespace

Json gateway_class() {
  Json out = api::JsonObject{{"apiVersion", "gateway.networking.k8s.io/v1"}, {"kind", "GatewayClass"}};
  api::set(out, "metadata.name", api::kOwnClass);
  api::set(out, "spec.controllerName", kGatewayController);
  return out;
}

const std::vector<Object>& GatewayWorld::all(std::string_view kind) const {
  static const std::vector<Object> none;
  const auto found = objects.find(kind);
  return found == objects.end() ? none : found->second;
}

Fault GatewayWorld::run(const Object& object, const std::function<void()>& translate) const {
  auto failure = budget->run(object, translate);
  if (!failure) return {};
  findings->push_back(*failure);
  return {failure->reason, std::move(failure->message)};
}

ObjectsByKind add_gateways(const GatewayWorld& given, Table& out, std::vector<Diagnostic>& findings) {
  Budget budget(given.world,
                count_namespaces({&given.all("Gateway"), &given.all("ListenerSet"), &given.all("GRPCRoute"),
                                  &given.all("HTTPRoute"), &given.all("TCPRoute"), &given.all("TLSRoute")}));
  const GatewayWorld world{budget.world(),  given.objects, given.ns,
                           given.addresses, given.now,     given.gives_own_addresses,
                           &budget,         &findings};
  std::vector<Parent> parents = read_parents(world);
  Policies policies(world.all("BackendTLSPolicy"), world);
  std::vector<std::pair<std::string, Object>> routes;
  for (const char* kind : kRouteKinds)
    for (const Object& each : world.all(kind)) routes.emplace_back(kind, each);
  std::stable_sort(routes.begin(), routes.end(),
                   [](const auto& one, const auto& other) { return is_older(one.second, other.second); });
  ObjectsByKind judged;
  for (const Object& each : world.all("GatewayClass"))
    if (each.text_at("spec.controllerName") == kGatewayController)
      judged["GatewayClass"].push_back(judge_class(each, world.now));
  for (const auto& [kind, object] : routes)
    judged[kind].push_back(add_route_object(kind, object, parents, policies, world, out));
  for (const Parent& each : parents) {
    report_unknown_fields(each.kind, each.object, findings);
    if (each.kind == "Gateway") judged["Gateway"].push_back(judge_gateway(each, parents, world));
    if (each.kind == "ListenerSet") judged["ListenerSet"].push_back(judge_listener_set(each, world));
  }
  judged["BackendTLSPolicy"] = policies.judge(world.now);
  if (!parents.empty()) {
    for (const char* kind : {"GatewayClass", "BackendTLSPolicy"})
      if (const auto own = judged.find(kind); own != judged.end())
        for (const Object& each : own->second) report_unknown_fields(kind, each, findings);
    for (const Object& each : world.all("ReferenceGrant"))
      report_unknown_fields("ReferenceGrant", each, findings);
  }
  sort_routes(out.tunnels);
  add_listeners(parents, out);
  return judged;
}

}  // namespace mk::gateway
