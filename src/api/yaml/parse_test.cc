#include <catch2/catch.hpp>
#include <random>

#include "mk/api/json.h"

using namespace mk;
using namespace mk::api;

namespace {

std::string times(int count, const std::string& text) {
  std::string out;
  while (count-- > 0) out += text;
  return out;
}

// The documents as JSON, or the error.
std::string read_as(std::string_view text) {
  const auto documents = parse_yaml_documents(text);
  if (!documents.ok()) return documents.error().message();
  std::string out;
  for (const Json& each : *documents) out += to_json(each);
  return out;
}

}  // namespace

TEST_CASE("YAML anchors and aliases are limited by the bytes that they copy") {
  const std::string large(100'000, 'x');
  const auto is_refused = [](const std::string& text) {
    return read_as(text).ends_with("excessive aliasing");
  };
  const auto with_aliases = [&](int count) {
    return "a: &a " + large + "\nb: [" + times(count, "*a,") + "]\n";
  };
  CHECK(parse_yaml(with_aliases(50)).ok());
  CHECK(is_refused(with_aliases(1500)));
  CHECK(is_refused(times(30, with_aliases(50) + "---\n")));
  CHECK(is_refused("a: &a {? " + large + " : 1}\nb: [" + times(1500, "{<<: *a},") + "]"));
  CHECK(is_refused("a: &a " + large + "\nb: [" + times(1500, "{*a : 1},") + "]"));
  CHECK(is_refused(times(300, "&a [") + large + times(300, "]")));
}

TEST_CASE("YAML aliases cannot exceed the limit on nesting") {
  const auto nested = [](int levels, const std::string& inside) {
    return times(levels, "[") + inside + times(levels, "]");
  };
  const std::string anchor = "a: &a " + nested(300, "x") + "\nb: ";
  CHECK(parse_yaml(anchor + nested(99, "*a")).ok());
  CHECK(read_as(anchor + nested(100, "*a")) == "yaml: line 2: nested deeper than 400 levels");
}

// The expected values are those of kubectl 1.34.
TEST_CASE("a YAML file is read as kubectl reads it") {
  const std::pair<std::string, std::string> cases[] = {
      {"a: |\n  x", R"({"a":"x\n"})"},
      {"a: >+\n  x\n\n", R"({"a":"x\n\n"})"},
      {"a: |-\n  x", R"({"a":"x"})"},
      {"a: !!binary YQ==", R"({"a":"a"})"},
      {"a: !!binary |\n  YW\n  L/\n", "{\"a\":\"ab\uFFFD\"}"},
      {"a: &a {k: 1}\nb: {k: 2, <<: *a}", R"({"a":{"k":1},"b":{"k":1}})"},
      {"a: {<<: [{k: 1}, {k: 2}]}", R"({"a":{"k":1}})"},
      {R"(a: "\_\N")", "{\"a\":\"\xC2\xA0\xC2\x85\"}"},
      {"a: caf\xE9 # caf\xE9", "{\"a\":\"caf\uFFFD\"}"},
      {"a: [fd00::, 'b:,', user:]", R"({"a":["fd00::","b:,","user:"]})"},
      {R"(a: ["it\'s", "\\'", 'b\', c\'d])", R"({"a":["it's","\\'","b\\","c\\'d"]})"},
      {"a: 1_0.5", R"({"a":10.5})"},
      {R"({"a":"\ud83d\ude00"})", "{\"a\":\"\U0001F600\"}"},
      {"a: b\nc:d", "yaml: line 2: could not find expected ':'"},
      {"a: b\n-a", "yaml: line 2: could not find expected ':'"},
      {"a: b\nc: \x1b[0m", "yaml: line 2: control characters are not allowed"},
      {"a: !!int b", "yaml: line 1: cannot decode the value as a !!int"},
      {"a: !!binary '?'", "yaml: line 1: !!binary value contains invalid base64 data"},
      {"a: &a 1\n---\nb: *a", "yaml: line 3: unknown anchor referenced"}};
  for (const auto& [text, expected] : cases) {
    INFO(text);
    CHECK(read_as(text) == expected);
  }
}

TEST_CASE("a YAML request body gets no final line break and no replacement characters") {
  CHECK(to_json(parse_yaml("a: |\n  x").value()) == R"({"a":"x"})");
  CHECK(to_json(parse_yaml("a: b # caf\xE9\n\t\n\t# c\n").value()) == R"({"a":"b"})");
  CHECK_FALSE(parse_yaml("a: caf\xE9").ok());
  CHECK_FALSE(parse_yaml("%TAG ! tag:a\n---\na: !b c").ok());
}

TEST_CASE("every string survives being written as YAML and read again") {
  const std::vector<std::string> parts = {
      "a",          "1",         " ",    "\n",       "\r",       "\t",     ":",      ",",      "[",
      "}",          "#",         "-",    "'",        "\"",       "\\",     "?",      "_",      ".",
      "%TAG",       "\x1a",      "\x7f", "\xC2\x85", "\xC2\x9F", "\u00A0", "\u2028", "\uFEFF", "\xEF\xBF\xBF",
      "\U0010FFFC", "\U0010FFFD"};
  std::mt19937 random(1);
  for (int round = 0; round < 5000; ++round) {
    std::string string;
    for (auto count = random() % 6; count > 0; --count) string += parts[random() % parts.size()];
    const Json value = JsonObject{{string, JsonArray{text(string)}}, {"last", text(string)}};
    INFO(to_yaml(value));
    REQUIRE(read_as(to_yaml(value)) == to_json(value));
  }
}
