#include "strategies/definition_strategy.h"

#include <catch2/catch.hpp>

using namespace mk;

TEST_CASE("a condition of a CRD keeps the observedGeneration that a client wrote") {
  api::Json definition =
      api::parse_yaml("status: {conditions: [{type: Established, status: 'False', observedGeneration: 3}]}")
          .value();
  const auto establish = [&definition] {
    return apiserver::set_definition_condition(definition, "Established", "True", "Yes", "",
                                               "2026-01-01T00:00:00Z");
  };
  CHECK(establish());
  CHECK_FALSE(establish());
  CHECK(api::num(api::list(definition, "status.conditions")[0], "observedGeneration") == 3);
}
