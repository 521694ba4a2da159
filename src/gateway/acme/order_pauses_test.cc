#include "acme/order_pauses.h"

#include <catch2/catch.hpp>

using namespace mk;
using namespace mk::gateway;
using namespace std::chrono_literals;

TEST_CASE("servers share the pauses of failed orders, until the settings change") {
  constexpr std::int64_t kStart = 1'800'000'000;
  AcmeSettings settings;
  OrderPauses first("", settings);
  CHECK(first.fail("a.example", kStart, 0s) == 5min);
  CHECK(first.fail("b.example", kStart, 24h) == 24h);
  CHECK(first.fail("c.example", kStart, 9000h) == 168h);

  OrderPauses second(first.text(kStart), settings);
  CHECK(second.left("a.example", kStart + 60) == 4min);
  CHECK(second.left("b.example", kStart) == 24h);
  CHECK(second.left("b.example", 0) == 0s);
  CHECK(second.left("other.example", kStart) == 0s);
  CHECK(second.fail("a.example", kStart + 300, 1s) == 10min);
  second.succeed("a.example");
  CHECK(second.left("a.example", kStart + 300) == 0s);
  CHECK(second.text(kStart + 1'000'000).find("example") == std::string::npos);

  settings.challenge = "tls-alpn-01";
  CHECK(OrderPauses(first.text(kStart), settings).left("b.example", kStart) == 0s);
}
