#include "state/disk_forecast.h"

#include <catch2/catch.hpp>

using namespace mk::alerts;

namespace {

constexpr std::int64_t kPercent = 1'000'000'000;

// Samples a disk every hour, and returns the hours at which the warning begins or ends.
std::vector<int> changes_of_warning(int hours, const std::function<double(int hour)>& percent_free) {
  Ledger ledger("a");
  std::vector<int> out;
  for (int hour = 0; hour < hours; ++hour) {
    const auto available = static_cast<std::int64_t>(percent_free(hour) * kPercent);
    record_disk(ledger, "node a", {100 * kPercent, available}, 1'800'000'000 + hour * kHour);
    const DiskHistory& history = ledger.all<DiskHistory>().at("node a");
    REQUIRE(history.samples.size() <= 50);
    if (history.is_filling != (out.size() % 2 == 1)) out.push_back(hour);
  }
  return out;
}

}  // namespace

TEST_CASE("A disk that fills steadily is reported once, a week ahead") {
  // It reaches 5 % after 20 days.
  const auto changes = changes_of_warning(20 * 24, [](int hour) { return 45 - hour / 12.0; });
  REQUIRE(changes.size() == 1);
  CHECK(changes[0] == Approx(13 * 24).margin(12));
}

TEST_CASE("A disk that fills within a day is reported after six hours, until it stops") {
  CHECK(changes_of_warning(96, [](int hour) { return 60 - 3 * std::min(hour, 10); }) == std::vector{6, 12});
}

TEST_CASE("One download and a daily cycle with room to spare give no forecast") {
  CHECK(changes_of_warning(200, [](int hour) { return hour < 100 ? 60 : 10; }).empty());
  CHECK(changes_of_warning(200, [](int hour) { return 60 - hour % 24; }).empty());
}

TEST_CASE("A disk at rest changes no record") {
  Ledger ledger("a");
  for (int hour = 0; hour < 100; ++hour)
    record_disk(ledger, "node a", {100 * kPercent, 50 * kPercent - hour % 7 * std::int64_t{4096}},
                hour * kHour);
  CHECK(ledger.changes() == 1);
}
