#include "mk/api/cron.h"

#include "fuzz/target.h"
#include "mk/base/assert.h"

// The schedule of a CronJob. Its next and last times lie inside the interval that was asked for.
MK_FUZZ_TARGET(cron, input) {
  using namespace mk::api;
  static const TimeZone zone = TimeZone::load("Europe/Berlin").value();
  const auto schedule = CronSchedule::parse(input);
  if (!schedule.ok()) return;
  const Seconds start(std::chrono::seconds(1'774'742'400));  // an hour before summer time begins
  const Seconds end = start + std::chrono::hours(48);
  if (const auto next = schedule->next(start, zone)) MK_ASSERT(*next > start);
  if (const auto last = schedule->last(start, end, zone)) MK_ASSERT(*last > start && *last <= end);
}
