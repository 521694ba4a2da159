#pragma once

#include <string>
#include <vector>

#include "gateway_api/gateways.h"
#include "mk/base/strings.h"

// For tests of the Gateway API: a cluster with one Service, its pod, a certificate and an authority.
namespace mk::gateway {

inline constexpr const char* kNow = "2026-05-01T00:00:00Z";

inline api::Object object_of(const std::string& yaml) {
  return api::Object(api::parse_yaml(yaml).value());
}

inline api::Object authority() {
  const std::string pem = pki::make_ca("test", 0, 4'000'000'000).certificate_pem;
  return api::Object(api::JsonObject{{"data", api::JsonObject{{"ca.crt", api::text(pem)}}}});
}

inline std::string secret_yaml() {
  static const std::string made = [] {
    pki::CertificateRequest request;
    request.dns_names = {"own.example"};
    request.not_after = 4'000'000'000;
    const auto pair = pki::issue(pki::make_ca("test", 0, 4'000'000'000), request).value();
    return "{data: {tls.crt: '" + base64_encode(pair.certificate_pem) + "', tls.key: '" +
           base64_encode(pair.key_pem) + "'}}";
  }();
  return made;
}

inline api::Object gateway_of(const std::string& listeners, const std::string& more = "") {
  return object_of(
      "{metadata: {namespace: infra, name: front, generation: 3}, spec: {gatewayClassName: mk, listeners: [" +
      listeners + "]" + more + "}}");
}

inline api::Object route_of(const std::string& spec, const std::string& ns = "infra") {
  return object_of("{metadata: {namespace: " + ns +
                   ", name: r, generation: 2}, spec: {parentRefs: [{name: front, "
                   "namespace: infra}], " +
                   spec + "}}");
}

inline const std::string kToWeb =
    "matches: [{path: {type: PathPrefix, value: /}}], backendRefs: [{name: web, port: 80}]";
inline const std::string kHttp = "{name: http, port: 80, protocol: HTTP}";

struct Cluster {
  Cluster() {
    world.service = [](const api::Key& key) {
      return key.name == "web"
                 ? object_of("{spec: {ports: [{name: p, port: 80, appProtocol: kubernetes.io/h2c}]}}")
                 : api::Object();
    };
    world.slices = [](const api::Key&) {
      return std::vector<api::Object>{
          object_of("{addressType: IPv4, ports: [{name: p, port: 8080}], "
                    "endpoints: [{addresses: [10.42.0.7], conditions: {ready: true}}]}")};
    };
    world.config_map = [](const api::Key& key) { return key.name == "ca" ? authority() : api::Object(); };
    world.secret = [](const api::Key& key) {
      return key.name == "cert" ? object_of(secret_yaml()) : api::Object();
    };
  }

  ObjectsByKind judge(ObjectsByKind objects) {
    table = Table();
    GatewayWorld all{world, std::move(objects), {}, {}, kNow};
    all.ns = [](const std::string& name) {
      return object_of("{metadata: {name: " + name + ", labels: {team: " + name + "}}}");
    };
    all.addresses = [this](const std::vector<std::string>&, const std::vector<int>& ports) {
      asked_ports = ports;
      return std::vector<std::string>{"192.0.2.1"};
    };
    ObjectsByKind out = add_gateways(all, table, findings);
    sort_routes(table.routes);
    return out;
  }
  ObjectsByKind judge(std::vector<api::Object> gateways, std::vector<api::Object> routes,
                      std::vector<api::Object> grants = {}) {
    return judge({{"Gateway", std::move(gateways)},
                  {"HTTPRoute", std::move(routes)},
                  {"ReferenceGrant", std::move(grants)}});
  }
  const Route* find(const std::string& host, const std::string& path = "/", int port = kHttpPort) const {
    const net::Request request("GET", path);
    return table.find(Asked{host, request, {port, port != kHttpPort}});
  }

  World world;
  Table table;
  std::vector<Diagnostic> findings;
  std::vector<int> asked_ports;
};

// "Accepted=True/Accepted ResolvedRefs=True/ResolvedRefs"
inline std::string conditions(const api::Json& from) {
  std::vector<std::string> out;
  for (const api::Json& each : api::list(from, "conditions"))
    out.push_back(std::string(api::str(each, "type")) + "=" + std::string(api::str(each, "status")) + "/" +
                  std::string(api::str(each, "reason")));
  return join(out, " ");
}
inline std::string of_route(const ObjectsByKind& judged, const std::string& kind = "HTTPRoute",
                            std::size_t number = 0) {
  return conditions(api::list(judged.at(kind).at(number).json(), "status.parents").at(0));
}
inline std::string of_listener(const ObjectsByKind& judged, const std::string& kind = "Gateway",
                               std::size_t number = 0) {
  return conditions(api::list(judged.at(kind).at(0).json(), "status.listeners").at(number));
}

}  // namespace mk::gateway
