#include <catch2/catch.hpp>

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
