#include "support/secret_search.h"

#include <catch2/catch.hpp>

#include "mk/base/strings.h"

using namespace mk;

TEST_CASE("The search removes a value of any length from a text, and nothing else", "[support]") {
  const std::string letters = "Hq3vN8rTz1LmWd7kPs2Xc9BaJf4gYu6Re0VnMx5tKo1Qw8Zd";
  for (std::size_t size = cmd::SecretSearch::kValueMin; size <= letters.size(); ++size) {
    const std::string value = letters.substr(0, size);
    cmd::SecretSearch search;
    search.add(value);
    CHECK(search.remove_from(value) == "(removed)");
    CHECK(search.remove_from("-a" + value + " -b " + value + ".") == "-a(removed) -b (removed).");
  }
}

TEST_CASE("The search finds lines, encodings and overlaps of values", "[support]") {
  const std::string odd = R"(p@ss "w\ord)";
  cmd::SecretSearch search;
  for (const std::string& value : {odd, std::string("first-line\r\n  second-line\n"), std::string("abcdefgh"),
                                   std::string("efghijkl"), std::string("true")})
    search.add(value);
  for (const std::string& text : {odd, base64_encode(odd), url_encode(odd), std::string(R"(p@ss \"w\\ord)"),
                                  std::string("second-line"), std::string("abcdefghijkl")})
    CHECK(search.remove_from(text) == "(removed)");
  CHECK(search.remove_from("ready: true") == "ready: true");

  api::Json object = api::parse_yaml("{abcdefgh: [1, {a: x first-line}]}").value();
  search.remove_within(object);
  CHECK(api::to_json(object) == R"x({"(removed)":[1,{"a":"x (removed)"}]})x");
}

TEST_CASE("The search handles many values that begin alike in a large text", "[support]") {
  cmd::SecretSearch search;
  std::string text, expected;
  for (int number = 100000; number < 150000; ++number) {
    search.add("value-" + std::to_string(number));
    text += "value-" + std::to_string(number) + " value-x ";
    expected += "(removed) value-x ";
  }
  CHECK((search.remove_from(text) == expected));
}
