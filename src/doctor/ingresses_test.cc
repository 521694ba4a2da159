#include <catch2/catch.hpp>

#include "mk/doctor/examine.h"

using namespace mk;
using Catch::Contains;

namespace {

// Lists by their names, as YAML. Returns a line for each finding.
std::string diagnosis(const std::string& lists) {
  doctor::Cluster cluster;
  cluster.now = *rt::parse_time("2026-01-01T01:00:00Z");
  const api::Json parsed = api::parse_yaml(lists).value();
  for (const auto& [name, objects] : parsed.as_object()) cluster.add(name, objects.as_array());
  std::string out;
  for (const Finding& each : doctor::examine(cluster)) out += each.about + ": " + each.what + "\n";
  return out;
}

std::string with_ingress(const std::string& rest, const std::string& created = "00:00:00") {
  return "services: []\ningresses: [{metadata: {name: a, namespace: shop, creationTimestamp: '2026-01-01T" +
         created + "Z'}, " + rest + "}]\n";
}

std::string with_gateway(const std::string& findings = "[]") {
  return "slices: [{endpoints: [{conditions: {ready: true}}], metadata: {namespace: kube-system, labels: "
         "{kubernetes.io/service-name: mk-gateway}, annotations: {mk.io/gateway-findings: '" +
         findings + "'}}}]\n";
}

}  // namespace

TEST_CASE("An Ingress without an address is reported with the cure for its class", "[doctor]") {
  const auto of_class = [](const std::string& name) { return "spec: {ingressClassName: " + name + "}"; };
  CHECK_THAT(diagnosis(with_ingress(of_class("nginx"))), Contains("nginx-class"));
  CHECK_THAT(diagnosis(with_ingress(of_class("traefik"))), Contains("--gateway full"));
  CHECK_THAT(diagnosis(with_ingress("spec: {}")), Contains("no class"));
  CHECK(diagnosis(with_ingress(of_class("mk")) + with_gateway()).empty());
  CHECK(diagnosis(with_ingress(of_class("haproxy"))).empty());
  CHECK(diagnosis(with_ingress(of_class("nginx"), "00:59:50")).empty());
  CHECK(diagnosis(with_ingress(of_class("nginx") + ", status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}"))
            .empty());
}

TEST_CASE("A condition of an HTTPRoute that a gateway reports too is shown once", "[doctor]") {
  const std::string route =
      "httproutes: [{metadata: {name: a, namespace: shop}, status: {parents: [{conditions: [{type: Accepted, "
      "status: 'False', message: no listener}]}]}}]\n";
  const auto finding = [](const std::string& reason) {
    return with_gateway(
        R"([{"kind": "HTTPRoute", "namespace": "shop", "name": "a", "message": "told", "reason": ")" +
        reason + "\"}]");
  };
  CHECK(diagnosis(route + finding("NotServed")) == "httproute shop/a: \"no listener\"\n");
  CHECK(diagnosis(route + finding("BackendFailed")) ==
        "httproute shop/a: \"no listener\"\nhttproute shop/a: told\n");
}

TEST_CASE("A request that found no endpoint is forgotten once the Service has one", "[doctor]") {
  const auto with = [](const std::string& ready) {
    std::string slices = with_gateway(
        R"([{"kind": "Ingress", "namespace": "shop", "name": "a", "reason": "BackendFailed", "message": "the Service web: it has no ready endpoint"}])");
    slices.insert(slices.rfind(']'),
                  ", {metadata: {namespace: shop, labels: {kubernetes.io/service-name: web}}, endpoints: "
                  "[{conditions: {ready: " +
                      ready + "}}]}");
    return diagnosis(with_ingress("spec: {ingressClassName: mk}") + slices);
  };
  CHECK_THAT(with("false"), Contains("no ready endpoint"));
  CHECK(with("true").empty());
}

TEST_CASE("A gateway's list cannot speak for a machine", "[doctor]") {
  for (const char* subject :
       {R"("kind": "Node", "name": "a")", R"("kind": "machine a: lost", "namespace": "b", "name": "c")"})
    CHECK(diagnosis(with_gateway(std::string("[{") + subject + "}]")).empty());
}
