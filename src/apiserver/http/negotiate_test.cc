#include "http/negotiate.h"

#include <catch2/catch.hpp>

#include "mk/api/cbor.h"
#include "mk/api/protobuf.h"

using namespace mk;
using namespace mk::apiserver;

TEST_CASE("a client that prefers protobuf keeps its next choice for what has no such form") {
  const auto usual = negotiate("application/vnd.kubernetes.protobuf,application/json");
  REQUIRE(usual.ok());
  CHECK(usual->encoding == Encoding::kProtobuf);
  REQUIRE(usual->otherwise);
  CHECK(usual->otherwise->encoding == Encoding::kJson);

  const auto only = negotiate("application/vnd.kubernetes.protobuf");
  REQUIRE(only.ok());
  CHECK(only->encoding == Encoding::kProtobuf);
  CHECK_FALSE(only->otherwise);

  const auto json_first = negotiate("application/vnd.kubernetes.protobuf;q=0.5,application/json");
  REQUIRE(json_first.ok());
  CHECK(json_first->encoding == Encoding::kJson);
}

TEST_CASE("a quality may lack the zero before its point") {
  CHECK(negotiate("text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2").ok());
  CHECK(negotiate("application/json;q=0.5, application/yaml;q=.9").value().encoding == Encoding::kYaml);
  CHECK_FALSE(negotiate("application/json;q=.0").ok());
}

TEST_CASE("tables and aggregated discovery have no protobuf form, partial objects have") {
  const auto table = negotiate(
      "application/vnd.kubernetes.protobuf;as=Table;g=meta.k8s.io;v=v1,application/"
      "json;as=Table;g=meta.k8s.io;v=v1");
  REQUIRE(table.ok());
  CHECK(table->encoding == Encoding::kJson);
  CHECK(table->transform == Transform::kTable);
  const auto partial =
      negotiate("application/vnd.kubernetes.protobuf;as=PartialObjectMetadata;g=meta.k8s.io;v=v1");
  REQUIRE(partial.ok());
  CHECK(partial->encoding == Encoding::kProtobuf);
  CHECK(partial->transform == Transform::kPartial);
  const auto discovery =
      negotiate("application/vnd.kubernetes.protobuf;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList");
  CHECK_FALSE(discovery.ok());
}

TEST_CASE("CBOR is given to those who like it best, also for tables, and never by chance") {
  const auto preferred = negotiate("application/cbor, application/json;q=0.9");
  REQUIRE(preferred.ok());
  CHECK(preferred->encoding == Encoding::kCbor);
  CHECK(negotiate("application/cbor;q=0.5,application/json").value().encoding == Encoding::kJson);
  CHECK(negotiate("application/cbor;q=0,*/*").value().encoding == Encoding::kJson);
  CHECK(negotiate("application/cbor-seq").value().encoding == Encoding::kCbor);
  const auto table = negotiate("application/cbor;as=Table;g=meta.k8s.io;v=v1");
  REQUIRE(table.ok());
  CHECK(table->encoding == Encoding::kCbor);
  CHECK(table->transform == Transform::kTable);
  CHECK_FALSE(negotiate("application/cbor;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList").ok());
}

TEST_CASE(
    "applies and strategic merge patches may be CBOR, the patches that are JSON by definition may not") {
  CHECK(patch_type("application/apply-patch+cbor").value() == client::PatchType::kApply);
  CHECK(patch_type("application/strategic-merge-patch+cbor").value() == client::PatchType::kStrategicMerge);
  CHECK_FALSE(patch_type("application/merge-patch+cbor").ok());
  CHECK_FALSE(patch_type("application/json-patch+cbor").ok());
  const auto patch = api::parse_json(R"({"data":{"k":"v"}})", own_data()).value();
  api::FieldProblems repeated;
  CHECK(parse_patch("application/apply-patch+cbor", api::encode_cbor(patch), repeated).value() == patch);
  CHECK(parse_patch("application/merge-patch+json", R"({"a":1,"a":2})", repeated).ok());
  CHECK(repeated.size() == 1);
}

TEST_CASE("bodies by their media type") {
  const auto pod =
      api::parse_json(R"({"kind":"Pod","apiVersion":"v1","metadata":{"name":"p"}})", own_data()).value();
  CHECK(parse_body("application/vnd.kubernetes.protobuf", api::encode_protobuf(api::Object(pod)).value())
            .value() == pod);
  CHECK(parse_body("application/vnd.kubernetes.protobuf", "{}").error().is(Reason::kBadRequest));
  CHECK(parse_body("application/cbor", api::encode_cbor(pod)).value() == pod);
  CHECK(parse_body("application/cbor", "").error().is(Reason::kBadRequest));
  CHECK(parse_body("application/xml", "").error().is(Reason::kUnsupportedMediaType));
  CHECK(is_json("application/json; charset=utf-8"));
  CHECK(is_json(""));
  CHECK_FALSE(is_json("application/vnd.kubernetes.protobuf"));
}
