#include <catch2/catch.hpp>

#include "cluster_fixture.h"
#include "mk/doctor/verdicts.h"

using namespace mk;

namespace {

constexpr const char* kTwoPods = R"(
pods:
- {metadata: {namespace: a, name: api, labels: {app: api}}, spec: {nodeName: one}, status: {podIPs: [{ip: 10.42.0.2}]}}
- metadata: {namespace: a, name: db, labels: {app: db}}
  spec: {nodeName: one, containers: [{ports: [{name: sql, containerPort: 5432}]}]}
  status: {podIPs: [{ip: 10.42.0.3}]}
)";

// Each peer as "NAME PORTS", followed by "? PORTS" for those that are in doubt.
std::vector<std::string> peers_in(const std::string& lists, const char* pod, const char* direction) {
  const api::Json found = doctor::connections_of(doctor::cluster_of(kTwoPods + lists), "a", pod);
  std::vector<std::string> out;
  for (const api::Json& each : api::list(found, direction)) {
    out.push_back(std::string(api::str(each, "name")) + " " + std::string(api::str(each, "ports")));
    if (!api::str(each, "cause").empty()) out.back() += "? " + std::string(api::str(each, "unknownPorts"));
  }
  return out;
}

}  // namespace

TEST_CASE("A connection has the ports that the policies of both ends allow") {
  const std::string policies = R"(
networkpolicies:
- metadata: {namespace: a, name: out}
  spec:
    podSelector: {matchLabels: {app: api}}
    policyTypes: [Egress]
    egress: [{ports: [{port: 5000, endPort: 6000}, {port: 53, protocol: UDP}]}]
- metadata: {namespace: a, name: in}
  spec:
    podSelector: {matchLabels: {app: db}}
    policyTypes: [Ingress]
    ingress: [{from: [{podSelector: {}}], ports: [{port: sql}, {port: 5999, endPort: 7000}, {port: 53}]}]
)";
  CHECK(peers_in(policies, "db", "ingress") ==
        std::vector<std::string>{"api 5432/TCP, 5999-6000/TCP", "node one all"});
  CHECK(peers_in(policies, "api", "egress").back() == "any other address 5000-6000/TCP, 53/UDP");
}

TEST_CASE("A connection that depends on what the reader may not list is in doubt") {
  const std::string policies = R"(
networkpolicies:
- metadata: {namespace: a, name: in}
  spec: {podSelector: {}, policyTypes: [Ingress], ingress: [{from: [{namespaceSelector: {matchLabels: {team: shop}}}]}]}
)";
  CHECK(peers_in("", "db", "ingress").front() == "api ? all");
  CHECK(peers_in(policies, "db", "ingress").front() == "api ? all");
  CHECK(peers_in(policies + "namespaces: [{metadata: {name: a}}]", "db", "ingress").front() ==
        "node one all");
  CHECK(peers_in(policies + "namespaces: [{metadata: {name: a, labels: {team: shop}}}]", "db", "ingress")
            .front() == "api all");
}
