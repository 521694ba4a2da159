#include "mk/base/utf8.h"

#include <catch2/catch.hpp>
#include <random>

using namespace mk;

TEST_CASE("each invalid byte becomes U+FFFD, as in Go") {
  CHECK(to_valid_utf8("caf\xE9") == "caf\uFFFD");
  CHECK(to_valid_utf8("\xE5\xA4 x") == "\uFFFD\uFFFD x");
  CHECK(to_valid_utf8("\xED\xA0\x80") == "\uFFFD\uFFFD\uFFFD");
  CHECK(to_valid_utf8("\xC0\x80\U0001F600") == "\uFFFD\uFFFD\U0001F600");
  CHECK(to_valid_utf8("\U0010FFFF\uD7FF\u0800\u0080") == "\U0010FFFF\uD7FF\u0800\u0080");
}

TEST_CASE("repaired text is valid, and stays valid when it is cut") {
  std::mt19937 random(1);  // NOLINT: a fixed seed
  const std::string_view pieces[] = {"a",    "12345678", "\u00E9", "\u5931", "\U0001F600",
                                     "\xE9", "\x80",     "\xF0",   "\xFF",   "\xED\xA0"};
  for (int round = 0; round < 2000; ++round) {
    std::string text;
    for (auto count = random() % 12; count > 0; --count) text += pieces[random() % std::size(pieces)];
    const std::string valid = to_valid_utf8(text);
    REQUIRE(is_valid_utf8(valid));
    REQUIRE((valid == text) == is_valid_utf8(text));
    const std::size_t limit = random() % 20;
    for (const std::string_view part : {utf8_head(valid, limit), utf8_tail(valid, limit)}) {
      REQUIRE(is_valid_utf8(part));
      REQUIRE(part.size() <= limit);
      REQUIRE(part.size() + 3 >= std::min(limit, valid.size()));
    }
  }
}
