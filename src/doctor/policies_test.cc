#include <catch2/catch.hpp>

#include "cluster_fixture.h"

namespace mk::doctor {
namespace {

using Catch::Contains;

constexpr const char* kPolicyCluster = R"(
namespaces: [{metadata: {name: kube-system, labels: {team: platform}}}]
ingressclasses: [{metadata: {name: mk}, spec: {controller: mk.gateway/ingress}}]
pods:
  - metadata: {namespace: shop, name: web, labels: {LABELS}}
    spec: {nodeName: van, containers: [{name: c, ports: [{name: http, containerPort: 8080}]}]}
services:
  - metadata: {namespace: shop, name: web}
    spec: {selector: {LABELS}, ports: [{name: www, port: 80, targetPort: http}]}
slices:
  - metadata: {namespace: shop, name: web, labels: {kubernetes.io/service-name: web}}
    ports: [{name: www, port: 8080, protocol: TCP}]
    endpoints: [{addresses: [10.42.1.5], targetRef: {name: web}}]
  - metadata: {namespace: kube-system, name: gateway, labels: {kubernetes.io/service-name: mk-gateway},
               annotations: {mk.io/bridge-address: 'BRIDGE'}}
    endpoints: [{addresses: [192.0.2.1], nodeName: home}]
networkpolicies:
  - metadata: {namespace: shop, name: guard}
    spec: {podSelector: {matchLabels: {tier: front}}, policyTypes: [Ingress], ingress: [RULE]}
)";

struct PolicySite {
  std::string labels = "app: web, tier: front", bridge = "10.42.0.1";
  std::string routes =
      "ingresses: [{metadata: {namespace: shop, name: page}, spec: {ingressClassName: mk, defaultBackend: "
      "{service: {name: web, port: {number: 80}}}}}]";
  bool ignores_policies = false;

  // The text and the advice of the finding; "" if there is none.
  std::string blocked(const std::string& rule) const {
    Cluster cluster =
        cluster_of(replace_all(replace_all(replace_all(kPolicyCluster, "RULE", rule), "LABELS", labels),
                               "BRIDGE", bridge) +
                   routes);
    cluster.diagnoses["van"] = api::JsonObject{{"ignoresNetworkPolicies", ignores_policies}};
    for (const Finding& each : examine(cluster))
      if (each.reason == "BlockedByPolicy") return each.what + "\n" + cure_of(each);
    return "";
  }
};

TEST_CASE("A policy blocks a route unless one rule admits both the gateway and the port", "[doctor]") {
  PolicySite site;
  CHECK_THAT(site.blocked(""), Contains("NetworkPolicy guard") && Contains("port 8080") &&
                                   Contains("ingress shop/page") &&
                                   Contains(R"("matchLabels":{"tier":"front","app":"web"})"));
  for (const char* rule :
       {"{}", "{ports: [{port: http}]}", "{from: [{namespaceSelector: {matchLabels: {team: platform}}}]}",
        "{from: [{namespaceSelector: {}, podSelector: {matchLabels: {app.kubernetes.io/name: traefik}}}]}",
        "{from: [{ipBlock: {cidr: 192.0.2.1/32}}], ports: [{port: 8000, endPort: 9000}]}",
        "{from: [{ipBlock: {cidr: 10.42.0.0/16}}]}"}) {
    CAPTURE(rule);
    CHECK(site.blocked(rule).empty());
  }
  for (const char* rule :
       {"{ports: [{port: 80}]}", "{ports: [{port: 8080, protocol: UDP}]}", "{from: [{podSelector: {}}]}",
        "{from: [{ipBlock: {cidr: 0.0.0.0/0, except: [10.0.0.0/8, 192.0.2.0/24]}}]}",
        "{from: [{podSelector: {}}]}, {ports: [{port: 1}]}"}) {
    CAPTURE(rule);
    CHECK_THAT(site.blocked(rule), Contains("admits the gateway"));
  }
  site.ignores_policies = true;
  CHECK(site.blocked("").empty());
}

TEST_CASE("Only the routes that the gateway serves can be blocked", "[doctor]") {
  PolicySite site;
  site.routes = replace_all(site.routes, "ingressClassName: mk", "ingressClassName: haproxy");
  CHECK(site.blocked("").empty());
  const auto with_route = [&site](const std::string& ns, const std::string& controller,
                                  const std::string& resolved) {
    site.routes =
        "httproutes: [{metadata: {name: page, namespace: " + ns +
        "}, spec: {rules: [{backendRefs: [{namespace: shop, name: web, port: 80}]}]}, status: {parents: "
        "[{controllerName: " +
        controller +
        ", conditions: [{type: Accepted, status: 'True'}, {type: "
        "ResolvedRefs, status: '" +
        resolved + "'}]}]}}]";
    return site.blocked("");
  };
  CHECK_THAT(with_route("shop", "mk.gateway/gateway", "False"), Contains("httproute shop/page"));
  CHECK_THAT(with_route("edge", "mk.gateway/gateway", "True"), Contains("httproute edge/page"));
  CHECK(with_route("edge", "mk.gateway/gateway", "False").empty());
  CHECK(with_route("shop", "example.com/other", "True").empty());
}

TEST_CASE("The advised policy also fits CNI plugins, and the next ACME solver", "[doctor]") {
  PolicySite site;
  site.bridge = "";
  CHECK_THAT(site.blocked("{from: [{namespaceSelector: {}}]}"), Contains(R"("cidr":"192.0.2.1/32")"));
  site.labels =
      "tier: front, acme.cert-manager.io/http01-solver: 'true', acme.cert-manager.io/http-token: '17'";
  CHECK_THAT(site.blocked(""), Contains("http01-solver") && !Contains("http-token"));
}

}  // namespace
}  // namespace mk::doctor
