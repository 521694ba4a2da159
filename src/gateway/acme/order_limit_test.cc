#include "acme/order_limit.h"

#include <catch2/catch.hpp>

using namespace mk;
using namespace mk::gateway;
using namespace std::chrono_literals;

TEST_CASE("a namespace that has used its orders waits, and others do not") {
  OrderLimit limit;
  const rt::MonoTime start;
  for (std::size_t i = 0; i < OrderLimit::kOrdersMax; ++i) {
    CHECK(limit.wait("a", start + i * 1min) <= 0s);
    limit.count("a", start + i * 1min);
  }
  CHECK(limit.wait("a", start + 20min) == 40min);
  CHECK(limit.wait("b", start + 20min) <= 0s);
  CHECK(limit.wait("a", start + 60min) <= 0s);
  limit.count("a", start + 60min);
  CHECK(limit.wait("a", start + 60min) == 1min);
}
