#include <catch2/catch.hpp>

#include "mk/base/metrics.h"
#include "mk/base/retried_work.h"

using namespace mk;

TEST_CASE("A failure is a problem from when it has lasted until it ends", "[problems]") {
  const RetriedWork::Clock::time_point start, later = start + RetriedWork::kLasting;
  RetriedWork work("test", "CopyFailed", "cannot copy");
  work.fail("no room", "file a", start);
  work.fail("no room", "file a", later - std::chrono::seconds(1));
  CHECK(open_problems().empty());

  work.fail("no disk", "file a", later);
  work.fail("no disk", "file b", later);
  REQUIRE(open_problems().size() == 1);
  CHECK(open_problems()[0].about == "file a");
  CHECK(open_problems()[0].summary() == "CopyFailed: mk cannot copy, and keeps trying: no disk");
  CHECK_THAT(process_metrics(), Catch::Contains("mk_problems{reason=\"CopyFailed\"} 1\n"));

  work.record(ok(), "file a");
  work.fail("no disk", "file a", later);
  CHECK(open_problems().empty());
  CHECK_THAT(process_metrics(), !Catch::Contains("CopyFailed"));
}

TEST_CASE("The problems of retried work are bounded, and end with it", "[problems]") {
  {
    const RetriedWork::Clock::time_point start;
    RetriedWork work("test", "CopyFailed", "cannot copy");
    for (const auto now : {start, start + RetriedWork::kLasting})
      for (int file = 0; file < 70; ++file) work.fail("no room", std::to_string(file), now);
    CHECK(open_problems().size() == 64);
  }
  CHECK(open_problems().empty());
}
