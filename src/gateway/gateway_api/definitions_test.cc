#include "gateway_api/definitions.h"

#include <catch2/catch.hpp>

#include "mk/api/structural.h"

using namespace mk;

TEST_CASE("the definitions of the Gateway API are structural schemas") {
  std::vector<std::string> names;
  for (const api::Object& definition : gateway::gateway_definitions()) {
    names.emplace_back(definition.name());
    int stored = 0;
    for (const api::Json& version : api::list(definition.json(), "spec.versions")) {
      stored += api::flag(version, "storage") ? 1 : 0;
      std::vector<Cause> causes;
      api::check_structural(*api::find(version, "schema.openAPIV3Schema"), "schema", causes);
      for (const auto& cause : causes)
        FAIL_CHECK(definition.name() << ": " << cause.field << ": " << cause.message);
    }
    CHECK(stored == 1);
  }
  CHECK(names.size() == 9);
}

TEST_CASE("an HTTPRoute gets its defaults") {
  const api::Object definition = gateway::gateway_definitions().at(4);
  REQUIRE(definition.name() == "httproutes.gateway.networking.k8s.io");
  const api::Json& version = api::list(definition.json(), "spec.versions").at(0);
  const api::StructuralSchema schema(*api::find(version, "schema.openAPIV3Schema"),
                                     {"gateway.networking.k8s.io", "v1", "HTTPRoute"});
  api::Json route = api::parse_yaml(
                        "{metadata: {name: a}, spec: {parentRefs: [{name: front}], "
                        "rules: [{backendRefs: [{name: web, port: 80}]}]}}")
                        .value();
  schema.apply_defaults(route);
  const api::Json& rule = api::list(route, "spec.rules").at(0);
  CHECK(api::str(api::list(route, "spec.parentRefs").at(0), "kind") == "Gateway");
  CHECK(api::str(api::list(rule, "matches").at(0), "path.type") == "PathPrefix");
  CHECK(api::num(api::list(rule, "backendRefs").at(0), "weight") == 1);
  std::vector<Cause> causes;
  schema.validate(route, nullptr, causes);
  CHECK(causes.empty());
}
