#include "acme/order_limit.h"

#include <catch2/catch.hpp>

using namespace mk;
using namespace mk::gateway;
using namespace std::chrono_literals;

TEST_CASE("a namespace that has used its orders on any servers waits, and others do not") {
  constexpr std::int64_t kStart = 1'800'000'000;
  std::string stored;
  const auto order = [&stored](std::int64_t minute) {
    OrderLimit limit(stored, kStart + 60 * minute);
    CHECK(limit.left("a") == 0s);
    limit.count("a");
    stored = limit.text();
  };
  for (std::int64_t minute = 0; minute < 20; ++minute) order(minute);
  CHECK(OrderLimit(stored, kStart + 1200).left("a") == 40min);
  CHECK(OrderLimit(stored, kStart + 1200).left("b") == 0s);
  CHECK(OrderLimit(stored, 0).left("a") == 0s);
  order(60);
  CHECK(OrderLimit(stored, kStart + 3600).left("a") == 1min);
  CHECK(OrderLimit(stored, kStart + 7200).text().empty());
}
