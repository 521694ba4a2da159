#include "mk/rt/backoff.h"

#include <catch2/catch.hpp>

using namespace std::chrono_literals;

TEST_CASE("a back-off doubles up to its limit, and starts again after a reset") {
  mk::rt::Backoff backoff(1s, 5s);
  for (const auto expected : {1s, 2s, 4s, 5s, 5s}) CHECK(backoff.next() == expected);
  CHECK(backoff.after(1'000'000'000) == 5s);
  backoff.reset();
  CHECK(backoff.next() == 1s);
}
