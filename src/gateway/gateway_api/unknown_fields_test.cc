#include <catch2/catch.hpp>

#include "gateway_api/cluster_fixture.h"

using namespace mk;
using namespace mk::gateway;

namespace {

std::vector<std::string> ignored(const Cluster& cluster) {
  std::vector<std::string> out;
  for (const gateway::Diagnostic& each : cluster.findings)
    if (each.kind == gateway::Diagnostic::Kind::kIgnored) out.push_back(each.message);
  return out;
}

std::vector<std::string> not_known(const std::string& what) {
  return {"This release of mk does not know " + what + ", and does not apply it"};
}

}  // namespace

TEST_CASE("a field of a later Gateway API release is reported, and its route is served") {
  Cluster cluster;
  cluster.judge({gateway_of(kHttp)},
                {route_of("rules: [{" + kToWeb + "}, {" + kToWeb + ", cache: {seconds: 5}}]")});
  CHECK(ignored(cluster) == not_known("spec.rules[1].cache"));
  CHECK(cluster.find("shop.example") != nullptr);
}

TEST_CASE("later fields and values of the other kinds of the Gateway API are reported") {
  Cluster cluster;
  SECTION("a value in a Gateway") {
    cluster.judge({gateway_of(kHttp, ", allowedListeners: {namespaces: {from: Siblings}}")}, {});
    CHECK(ignored(cluster) == not_known("spec.allowedListeners.namespaces.from: Siblings"));
  }
  SECTION("a field in a ReferenceGrant") {
    cluster.judge({gateway_of(kHttp)}, {}, {object_of("{spec: {from: [{kind: HTTPRoute, name: one}]}}")});
    CHECK(ignored(cluster) == not_known("spec.from[0].name"));
  }
}

TEST_CASE("keys of maps, refused routes and routes of other controllers get no finding for unknown fields") {
  Cluster cluster;
  cluster.judge({gateway_of(kHttp, ", infrastructure: {labels: {team: shop}}")},
                {route_of("rules: [{" + kToWeb + ", retry: {attempts: 2}}]"),
                 object_of("{metadata: {name: other}, spec: {parentRefs: [{name: theirs}], cache: true}}")});
  CHECK(ignored(cluster).empty());
}
