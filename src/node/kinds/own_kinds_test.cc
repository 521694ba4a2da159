#include "kinds/own_kinds.h"

#include <catch2/catch.hpp>

#include "kinds/definitions.h"

using namespace mk;
using namespace mk::node;

namespace {

api::JsonObject& spec_fields(api::Json& definition) {
  api::Json& schema = definition.at("spec").at("versions").at(0).at("schema").at("openAPIV3Schema");
  return schema.at("properties").at("spec").at("properties").as_object();
}

}  // namespace

TEST_CASE("each own definition gains the fields that it lacks, and loses none") {
  for (const auto source :
       {plan_definitions, helm_chart_definitions, volume_operation_definitions, pushed_image_definitions})
    for (const api::Json list = source(); const api::Json& ours : list.as_array()) {
      CAPTURE(api::str(ours, "metadata.name"));
      api::Json later = ours;
      spec_fields(later)["future"] = api::JsonObject{{"type", "string"}};
      CHECK_FALSE(upgraded_definition(ours, ours));
      CHECK_FALSE(upgraded_definition(later, ours));

      api::Json other = later;
      spec_fields(other).erase(spec_fields(other).begin());
      CHECK(upgraded_definition(other, ours) == later);
    }
}

TEST_CASE("a stored definition gains the validation rules that it lacks") {
  const api::Json ours = plan_definitions().at(0);
  api::Json earlier = ours;
  api::Json& schema = earlier.at("spec").at("versions").at(0).at("schema").at("openAPIV3Schema");
  schema.at("properties").at("spec").at("x-kubernetes-validations").as_array().pop_back();
  CHECK(upgraded_definition(earlier, ours) == ours);
  CHECK_FALSE(upgraded_definition(ours, earlier));
}
