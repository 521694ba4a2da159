#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kit/objects.h"
#include "mk/api/cron.h"
#include "mk/rt/clock.h"

// The decisions of the CronJob controller. Pure: no I/O, no clock.
namespace mk::controller::cronjob {

inline constexpr char kScheduledAt[] = "batch.kubernetes.io/cronjob-scheduled-timestamp";

struct Due {
  std::optional<api::Seconds> start;  // the latest time that has come and was not acted on
  std::optional<api::Seconds> next;   // when to look again
  bool many_missed = false;           // more than a hundred: worth a warning
  api::TimeZone zone;                 // of spec.timeZone, else UTC: for the Job's annotation
};
// Why there is no plan, in the words of the event about it.
struct Refusal {
  std::string reason, message;
};
// What is due by now, on a server whose time zone is `local`. A refusal: the schedule or its time zone cannot
// be read.
std::optional<Refusal> due(const api::Object& cron, api::Seconds now, Due& out,
                           const api::TimeZone& local = {});

// The Job of a scheduled time. Its name follows from the time, so that nobody makes it twice.
std::string job_name(const api::Object& cron, api::Seconds scheduled);
api::Object make_job(const api::Object& cron, api::Seconds scheduled, const api::TimeZone& zone);

// status.active.
bool is_active(batchv1::CronJob cron, std::string_view uid);
bool is_active_by_name(batchv1::CronJob cron, std::string_view name);
api::Object with_active(batchv1::CronJob cron, const api::Object& job);
api::Object without_active(batchv1::CronJob cron, std::string_view uid);
api::Object with_last_schedule(batchv1::CronJob cron, api::Seconds scheduled);

// Finished jobs beyond the history limits, oldest first.
std::vector<api::Object> beyond_history(batchv1::CronJob cron, const std::vector<api::Object>& jobs);

// A job of this controller that the status does not know: it was made, and then the process ended.
bool forgotten(const api::Object& cron, const api::Object& job);

api::Seconds seconds_of(rt::WallTime time);

}  // namespace mk::controller::cronjob
