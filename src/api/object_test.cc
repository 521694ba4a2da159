#include "mk/api/object.h"

#include <catch2/catch.hpp>

#include "mk/api/raw_json.h"

namespace mk::api {
namespace {

Object pod(std::string_view text) {
  return Object(SharedBytes(std::string(text)));
}

}  // namespace

TEST_CASE("a field is read from an object's text without parsing it") {
  constexpr std::string_view kText =
      R"({"a":{"x":[{"b":"no"}],"b":"yes"}, "n" : 12 ,"f":true,"q":"say \"hi\" \\","s":{"k.io/l":"v"},"z":null})";
  CHECK(raw_find(kText, "a.b") == R"("yes")");
  CHECK(raw_find(kText, "n") == "12");
  CHECK(raw_find(kText, "f") == "true");
  CHECK(raw_find(kText, "z") == "null");
  CHECK(raw_find(kText, "a.x") == R"([{"b":"no"}])");
  CHECK(raw_member(raw_find(kText, "s"), "k.io/l") == R"("v")");
  CHECK(raw_find(kText, "a.b.c").empty());
  CHECK(raw_find(kText, "a.missing").empty());
  CHECK(raw_string(raw_find(kText, "a.b")) == "yes");
  CHECK(raw_string(raw_find(kText, "n")) == "");
  CHECK(raw_string(raw_find(kText, "q")) == std::nullopt);  // escapes are the parser's
}

TEST_CASE("a field of text that is cut off anywhere is missing, or what stands there") {
  constexpr std::string_view kText = R"({"a":{"b":[1,"x\""]},"c":"d"})";
  for (std::size_t length = 0; length < kText.size(); ++length) {
    const std::string cut(kText.substr(0, length));  // its own memory: reading past it is seen by sanitizers
    const auto found = raw_find(cut, "c");
    CHECK((found.empty() || std::string_view(R"("d")").starts_with(found)));
  }
}

TEST_CASE("metadata reads the same from bytes and from the parsed form") {
  const Object object =
      pod(R"({"apiVersion":"v1","kind":"Pod","metadata":{"name":"p","namespace":"n\u0065w","uid":"u",)"
          R"("resourceVersion":"7","labels":{"a.b/c":"d"},"annotations":{"note":"two\nlines"}}})");
  for (int round = 0; round < 2; ++round) {
    CHECK(object.kind() == "Pod");
    CHECK(object.key() == Key("new", "p"));
    CHECK(object.uid() == "u");
    CHECK(object.resource_version() == "7");
    CHECK(object.label("a.b/c") == "d");
    CHECK(object.label("a").empty());
    CHECK(object.annotation("note") == "two\nlines");
    CHECK_FALSE(object.deleting());
    (void)object.json();
  }
}

TEST_CASE("a kept object is bytes; those who use it at the same time share one parsed form") {
  const Packed kept(Object(Json{{"kind", "Pod"}, {"metadata", {{"name", "p"}}}}));
  const Object first = kept.open(), second = kept.open();
  CHECK(&first.json() == &second.json());
  CHECK(first.bytes().view().data() == kept.open().bytes().view().data());
  CHECK(second.name() == "p");
}

TEST_CASE("a closed object is opened by each who looks into it, and for all by who asks for its bytes") {
  static int opened;
  opened = 0;
  const Packed kept(Object(
      SharedBytes("closed"), 7,
      [](const SharedBytes& closed, std::int64_t number) {
        ++opened;
        return SharedBytes("{\"is\":\"" + std::string(closed.view()) + std::to_string(number) + "\"}");
      },
      16));
  CHECK(opened == 0);
  for (int i = 0; i < 2; ++i) {
    const Object looked = kept.open();
    CHECK(looked.text_at("is") == "closed7");
    CHECK(looked.part("is") == Json("closed7"));
  }
  CHECK(opened == 1);  // the second handle has found the index of the first
  CHECK(str(kept.open().json(), "is") == "closed7");
  CHECK(opened == 2);
  const Object first = kept.open();
  const std::string_view before = first.text_at("is");
  CHECK(kept.open().bytes().view() == R"({"is":"closed7"})");
  CHECK(kept.open().bytes().view().data() == kept.open().bytes().view().data());
  CHECK(kept.open().text_at("is") == "closed7");
  CHECK(before == "closed7");
}

TEST_CASE("a reference into an object is good as long as the handle, whatever else is parsed") {
  const Packed kept(pod(R"({"metadata":{"name":"first"}})"));
  const Object used = kept.open();
  const Json& json = used.json();
  const std::string filler(100'000, 'x');
  for (int i = 0; i < 20; ++i) (void)pod("{\"a\":\"" + filler + "\"}").json().is_object();
  CHECK(str(json, "metadata.name") == "first");
  CHECK(&kept.open().json() == &json);
}

}  // namespace mk::api
