#include "cacher/cached_object.h"
#include "mk/api/readable.h"
#include "mk/base/strings.h"
#include "testing/test_api.h"

using namespace mk;
using namespace mk::apiserver;
using namespace mk::apiserver::testing;

namespace {

constexpr std::string_view kNote =
    "{apiVersion: v1, kind: ConfigMap, metadata: {name: note, namespace: default}, data: {a: b}}";

// Writes `value` to the store without the registry, and returns what the API then serves.
api::Object plant(TestApi& api, std::string value) {
  std::vector<store::Operation> operations;
  operations.emplace_back(store::Operation::Kind::kPut, "configmaps/default/note",
                          SharedBytes(std::move(value)), store::Operation::kAny);
  const auto committed = api.run(api.cacher().commit(std::move(operations)));
  REQUIRE(committed.ok());
  return api.get(api::Object(TestApi::yaml(kNote)));
}

// A stored ConfigMap with `value` as the JSON text of a member.
std::string stored_with(std::string_view value) {
  api::Json object = TestApi::yaml(kNote);
  api::set(object, "metadata.uid", "u1");
  api::set(object, "data.a", "HERE");
  return replace_all(std::string(encode_stored(object).view()), "\"HERE\"", value);
}

}  // namespace

TEST_CASE("the JSON writer and the stored form replace invalid UTF-8") {
  api::Json object = api::JsonObject{{"k\xE9", "caf\xE9"}, {"metadata", api::JsonObject{{"name", "\xFF"}}}};
  CHECK(api::to_json(object) == "{\"k\uFFFD\":\"caf\uFFFD\",\"metadata\":{\"name\":\"\uFFFD\"}}");
  const api::Object read = decode_stored(encode_stored(object).view(), 7);
  CHECK(api::str(read.json(), "k\uFFFD") == "caf\uFFFD");
  CHECK(read.name() == "\uFFFD");
  CHECK(read.resource_version() == "7");
}

TEST_CASE("a stored object with invalid UTF-8 opens whole") {
  TestApi api;
  const std::string padding(GENERATE(0, 5000), 'x');  // the store packs a large value
  CHECK(plant(api, stored_with("\"caf\xE9" + padding + "\"")).text_at("data.a") == "caf\uFFFD" + padding);
  api.restart();
  const api::Object note = api.list(api::resources::kConfigMaps).value().items[0];
  const api::Object changed = api.patch(client::PatchType::kMerge, note, "data: {b: c}");
  CHECK(api::str(changed.json(), "data.a") == "caf\uFFFD" + padding);
}

TEST_CASE("an object that does not parse can be listed, replaced and deleted") {
  TestApi api;
  const std::string value = GENERATE(stored_with("Infinity"), std::string("garbage"),
                                     stored_with(std::string(2000, '[') + std::string(2000, ']')));
  plant(api, value);
  api.restart();
  const api::Object placeholder = api.list(api::resources::kConfigMaps).value().items[0];
  CHECK(api::is_unreadable(placeholder));
  CHECK(api::str(placeholder.json(), "kind") == "ConfigMap");
  CHECK(placeholder.key() == api::Key("default", "note"));
  CHECK(placeholder.uid() == (value == "garbage" ? "" : "u1"));

  // Neither write may turn the placeholder into the stored state.
  CHECK_FALSE(api.try_patch(client::PatchType::kMerge, placeholder, "metadata: {annotations: null}").ok());
  CHECK_FALSE(api.try_update(placeholder.json()).ok());

  const api::Object replaced = api.update(TestApi::yaml(kNote));
  CHECK(replaced.text_at("data.a") == "b");
  CHECK_FALSE(api::is_unreadable(replaced));
  CHECK((placeholder.uid().empty() || replaced.uid() == placeholder.uid()));

  CHECK(api.try_remove(plant(api, value)).value().gone);
  CHECK(api.list(api::resources::kConfigMaps).value().items.empty());
}

TEST_CASE("an object that could not be read back is not stored") {
  CHECK(check_storable(stored_with(std::string(900, '[') + std::string(900, ']'))).ok());
  CHECK_FALSE(check_storable(stored_with(std::string(995, '[') + std::string(995, ']'))).ok());
  TestApi api;
  const auto marked = api.try_create(
      "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, annotations: {mk.io/unreadable: ''}}}");
  REQUIRE_FALSE(marked.ok());
  CHECK(marked.error().is(Reason::kBadRequest));
}
