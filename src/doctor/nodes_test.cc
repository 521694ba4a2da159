#include <catch2/catch.hpp>

#include "cluster_fixture.h"

namespace mk::doctor {

TEST_CASE("A node without a pod range is explained by the event of the controller", "[doctor]") {
  const auto findings = examine(cluster_of(R"(
nodes: [{metadata: {name: third, uid: u}, status: {conditions: [{type: Ready, status: 'False'}]}}]
warnings: [{metadata: {namespace: default, name: e}, reason: CIDRNotAvailable, involvedObject: {uid: u}}])"));
  REQUIRE_FALSE(findings.empty());
  CHECK_THAT(findings.front().what, Catch::Contains("cluster-cidr"));
}

}  // namespace mk::doctor
