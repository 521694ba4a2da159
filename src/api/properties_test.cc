#include <catch2/catch.hpp>

#include "mk/api/patch.h"
#include "mk/api/resource.h"
#include "mk/api/table.h"
#include "object_generator.h"

// Properties that hold for any object of any kind, tried on random ones (fixed seeds).
using namespace mk;
using namespace mk::api;

namespace {

using Generator = ObjectGenerator;

ApplyOptions by(const char* manager) {
  ApplyOptions options;
  options.manager = manager;
  options.api_version = "v1";
  options.now = "2026-01-01T00:00:00Z";
  return options;
}

template <class F>
void for_each_kind(F&& visit) {
  std::uint32_t seed = 1;
  for (const auto& resource : builtin_resources()) {
    if (const auto* type = builtin_schema().type(resource.gvk())) {
      INFO(resource.kind);
      visit(resource, *type, Generator(seed++));
    }
  }
}

}  // namespace

TEST_CASE("well-formed objects decode, and decoding and defaulting settle at once") {
  for_each_kind([](const ResourceInfo& resource, const Type& type, Generator random) {
    for (int i = 0; i < 5; ++i) {
      auto value = random.value(type, 7, 0);
      FieldProblems unknown;
      const auto result = decode(type, value, unknown);
      INFO((result.ok() ? "" : result.error().message()));
      REQUIRE(result.ok());
      CHECK(unknown.empty());
      auto again = value;
      REQUIRE(decode(type, again, unknown).ok());
      CHECK(again == value);
      apply_defaults(type, value);
      again = value;
      apply_defaults(type, again);
      CHECK(again == value);
      REQUIRE(decode(type, again, unknown).ok());
      CHECK(again == value);
      CHECK(parse_json(to_json(value), own_data()).value() == value);
      CHECK(parse_yaml(to_yaml(value)).value() == value);
    }
  });
}

TEST_CASE("an update that changes nothing changes no ownership, and what is tracked can be applied again") {
  for_each_kind([](const ResourceInfo& resource, const Type& type, Generator random) {
    auto live = random.value(type, 7, 0);
    FieldProblems unknown;
    REQUIRE(decode(type, live, unknown).ok());
    const auto applied = live;
    REQUIRE(track_update(type, nullptr, live, by("a")).ok());
    auto same = live;
    REQUIRE(track_update(type, &live, same, by("b")).ok());
    CHECK(same == live);
    const auto first = server_side_apply(type, nullptr, applied, by("c"));
    if (!first.ok()) return;  // random lists may repeat a key: refused, as it should be
    const auto second = server_side_apply(type, &*first, applied, by("c"));
    REQUIRE(second.ok());
    CHECK(*second == *first);
    CHECK(apply_strategic_merge_patch(type, live, Json(JsonObject())).value() == live);
    CHECK(apply_merge_patch(live, Json(JsonObject())).value() == live);
  });
}

TEST_CASE("malformed objects are rejected, or decode to a stable form") {
  for_each_kind([](const ResourceInfo& resource, const Type& type, Generator random) {
    for (int i = 0; i < 10; ++i) {
      auto good = random.value(type, 6, 0), bad = random.value(type, 6, 8);
      CHECK(table_cells(resource.gvk(), Object(bad), 0).size() ==
            table_cells(resource.gvk(), Object(good), 0).size());
      for (const auto& patched : {apply_strategic_merge_patch(type, good, bad), apply_json_patch(good, bad),
                                  server_side_apply(type, &good, bad, by("m"))}) {
        if (patched.ok()) {
          CHECK((patched->is_object() || !bad.is_object()));
          continue;
        }
        // Kubernetes also answers 500 to a patch that does not fit the schema or lacks a merge key.
        const std::string message = patched.error().message();
        CAPTURE(message);
        CHECK((http_code(patched.error().reason()) < 500 || message.starts_with("failed to create typed") ||
               message.starts_with("map: ")));
      }
      auto written = bad;
      REQUIRE(track_update(type, &good, written, by("m")).ok());
      FieldProblems unknown;
      if (!decode(type, bad, unknown).ok()) continue;
      auto again = bad;
      REQUIRE(decode(type, again, unknown).ok());
      CHECK(again == bad);
      apply_defaults(type, bad);
      CHECK(decode(type, bad, unknown).ok());
    }
  });
}
