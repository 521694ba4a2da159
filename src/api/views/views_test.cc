#include <catch2/catch.hpp>
#include <thread>

#include "mk/api/any_object.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/pods.h"
#include "object_generator.h"

using namespace mk;
using namespace mk::api;

namespace {

Object from_text(std::string text) {
  return Object(SharedBytes(std::move(text)));
}

// The tree that the index describes.
Json tree_of(const Token& token) {
  if (token.kind != Token::Kind::kObject && token.kind != Token::Kind::kArray) return Value(&token).parse();
  JsonObject members;
  JsonArray elements;
  for (const Token* child = &token + 1; child != &token + token.span; child += child->span) {
    if (token.kind == Token::Kind::kObject)
      members[child->key()] = tree_of(*child);
    else
      elements.push_back(tree_of(*child));
  }
  return token.kind == Token::Kind::kObject ? Json(std::move(members)) : Json(std::move(elements));
}

Json any_value(ObjectGenerator& random, int depth) {
  const auto any_text = [&random] {
    constexpr std::string_view kPieces[] = {"a", "\"", "\\", "\n", "\x01", "é", "😀",
                                            "{", "]",  ",",  " ",  "\\u",  "/"};
    std::string out;
    for (auto count = random.below(5); count > 0; --count) out += kPieces[random.below(std::size(kPieces))];
    return out;
  };
  JsonObject members;
  JsonArray elements;
  switch (random.below(depth > 0 ? 8 : 5)) {
    case 0:
      return nullptr;
    case 1:
      return random.below(2) == 0;
    case 2:
      return random.below(2) == 0 ? Json(std::int64_t{INT64_MIN} + random.below(9))
                                  : Json(random.below(99) + 0.5);
    case 3:
    case 4:
      return text(any_text());
    case 5:
      for (auto count = random.below(4); count > 0; --count) elements.push_back(any_value(random, depth - 1));
      return elements;
    default:
      for (auto count = random.below(4); count > 0; --count)
        members[any_text()] = any_value(random, depth - 1);
      return members;
  }
}

}  // namespace

TEST_CASE("views: the index of any text describes the same tree as the parser") {
  ObjectGenerator random(1);
  for (int round = 0; round < 3000; ++round) {
    const Json tree = any_value(random, 5);
    const std::string written = round % 2 == 0 ? to_json(tree) : to_pretty_json(tree);
    INFO(written);
    REQUIRE(tree_of(Document(SharedBytes(std::string(written))).root()) == tree);
  }
  const Document escaped(SharedBytes(std::string(R"({"\u0041\/":"\ud83d\ude00\b\f\r\t"})")));
  CHECK(tree_of(escaped.root()) == Json(JsonObject{{"A/", "😀\b\f\r\t"}}));
}

TEST_CASE("views: damaged text gives tokens that stay within their document") {
  ObjectGenerator random(2);
  for (int round = 0; round < 3000; ++round) {
    std::string damaged = to_json(any_value(random, 4));
    damaged[random.below(static_cast<std::uint32_t>(damaged.size()))] = "\"\\{}[],: u"[random.below(10)];
    damaged.resize(damaged.size() -
                   std::size_t{random.below(2)} * random.below(static_cast<std::uint32_t>(damaged.size())));
    const Document document{SharedBytes(std::string(damaged))};
    const Token* end = &document.root() + document.root().span;
    for (const Token* each = &document.root(); each != end; ++each)
      REQUIRE((each + each->span <= end &&
               std::string(each->text()).size() + each->key().size() <= damaged.size()));
  }
}

TEST_CASE("views: absent, null and mistyped fields read as empty") {
  const Object object = from_text(R"({"kind":"Pod","metadata":{"labels":[1],"generation":2.0,"name":7},
    "spec":{"priority":0,"containers":[null,{"name":"c","ports":{}}],"hostUsers":false,"nodeName":null},
    "status":{"phase":"Hibernating"}})");
  const corev1::Pod pod(object);
  CHECK((!pod.metadata().labels() && pod.metadata().name().empty() && pod.spec().node_name().empty()));
  CHECK(pod.metadata().generation() == 2);
  CHECK(pod.spec().priority() == 0);
  CHECK(pod.spec().active_deadline_seconds() == std::nullopt);
  CHECK((pod.spec().host_users().is_false() && !pod.spec().share_process_namespace().is_false()));
  CHECK((pod.spec().containers().size() == 2 && !pod.spec().containers().front()));
  CHECK(pod.spec().affinity().node_affinity().preferred_during_scheduling_ignored_during_execution().empty());
  CHECK((pod.status().phase().text() == "Hibernating" && !has_ended(pod)));
  const Object none;
  CHECK(!corev1::Pod(none).spec());
  CHECK_THROWS(corev1::Node(object));
}

TEST_CASE("views: an edit keeps unknown fields, and creates only what it sets") {
  const Object object = from_text(
      R"({"future":{"a":[1.50]},"metadata":{"labels":{"a":"1","b":"2"},"finalizers":["x","y"]},"spec":{"nodeName":"n"}})");
  Draft<corev1::Pod> draft(object);
  draft.spec().affinity().node_affinity().erase();
  draft.spec().volumes().append();
  CHECK(draft.json() == object.bytes().view());

  draft.spec().node_name().erase();
  draft.spec().volumes().append().empty_dir().create();
  draft.metadata().labels()["a"].set_null();
  draft.metadata().labels()["q\""].set("line\n");
  draft.metadata().finalizers().for_each([](std::string_view name, auto editor) {
    if (name == "x") editor.erase();
  });
  draft.metadata().finalizers().append().set("z");
  draft.status().phase().set(corev1::PodPhase::kFailed);
  CHECK(
      draft.json() ==
      R"({"future":{"a":[1.50]},"metadata":{"labels":{"a":null,"b":"2","q\"":"line\n"},"finalizers":["y","z"]},)"
      R"("spec":{"volumes":[{"emptyDir":{}}]},"status":{"phase":"Failed"}})");
  CHECK(corev1::Pod(object).spec().node_name() == "n");
}

TEST_CASE("views: handles share one index without parsing, also between threads") {
  const Packed cached = from_text(R"({"spec":{"nodeName":"n"}})");
  const ObjectWork before = object_work();
  const Object first = cached.open(), second = cached.open();
  CHECK(first.index() == second.index());
  CHECK(object_work().indexed == before.indexed + 1);
  CHECK(object_work().parsed == before.parsed);
  const Token* elsewhere = nullptr;
  std::thread([&] {
    const Object third = cached.open();
    elsewhere = third.index();
  }).join();
  CHECK(elsewhere == first.index());
}

TEST_CASE("views: values are equal exactly if their trees are, in any order of members") {
  const auto reversed = [](const auto& self, const Json& tree) -> Json {
    if (!tree.is_object()) return tree;
    JsonObject out;
    for (auto at = tree.get_object().rbegin(); at != tree.get_object().rend(); ++at)
      out[at->key()] = self(self, at->value());
    return out;
  };
  ObjectGenerator random(2);
  for (int round = 0; round < 3000; ++round) {
    const Json one = any_value(random, round % 4), other = any_value(random, round % 4);
    INFO(to_json(one) << " " << to_json(other));
    REQUIRE(same_content(Object(one), Object(other)) == (one == other));
    REQUIRE(same_content(Object(one), Object(reversed(reversed, one))));
  }
}

TEST_CASE("views: the field sets of managedFields are skipped, and still compare and survive edits") {
  ObjectGenerator random(3);
  for (int round = 0; round < 1000; ++round) {
    const Json fields = JsonObject{{"k:{\"name\":\"}\"}", any_value(random, 4)}};
    const Json entry = JsonObject{{"fieldsV1", fields}, {"manager", "a\nb"}};
    const Object object(JsonObject{{"metadata", JsonObject{{"managedFields", JsonArray(1, entry)}}}});
    const auto read = metadata_of(object).managed_fields().front();
    REQUIRE(read.fields_v1().is(Token::Kind::kOpaque));
    REQUIRE(read.manager() == "a\nb");
    const Object changed = edited(AnyObject(object), [](auto& draft) {
      draft.metadata().managed_fields().for_each([](auto, auto editor) { editor.manager().set("c"); });
    });
    REQUIRE(metadata_of(changed).managed_fields().front().fields_v1().parse() == fields);
    REQUIRE(same_content(object, Object(SharedBytes(to_pretty_json(object.json())))));
  }
}
