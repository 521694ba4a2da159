#include "cronjob/plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "kit/objects.h"
#include "mk/api/suspended_work.h"
#include "mk/base/strings.h"

namespace mk::controller::cronjob {

using api::Seconds;

namespace {

constexpr int kMissedMany = 100;
const api::Gvk kKind{"batch", "v1", "CronJob"};

std::string in_zone(Seconds time, const api::TimeZone& zone) {
  const auto offset = zone.offset_at(time);
  auto text = rt::format_time(rt::WallTime((time + offset).time_since_epoch()));
  if (offset.count() == 0) return text;
  const auto minutes = std::abs(offset.count()) / 60;
  text.pop_back();  // the Z
  return fmt::format("{}{}{:02}:{:02}", text, offset.count() < 0 ? '-' : '+', minutes / 60, minutes % 60);
}

std::optional<Seconds> seconds_in(std::string_view field) {
  const auto time = time_of(field);
  return time ? std::optional(seconds_of(*time)) : std::nullopt;
}

}  // namespace

Seconds seconds_of(rt::WallTime time) {
  return std::chrono::floor<std::chrono::seconds>(
      std::chrono::time_point<std::chrono::system_clock, rt::Duration>(time));
}

std::optional<Refusal> due(const api::Object& cron, Seconds now, Due& out, const api::TimeZone& local) {
  const batchv1::CronJob view(cron);
  auto words = view.spec().schedule(), zone_name = view.spec().time_zone();
  // Kubernetes refuses this prefix in new CronJobs, but still runs those that have it.
  if (const auto space = words.find(' ');
      space != std::string_view::npos && (words.starts_with("TZ=") || words.starts_with("CRON_TZ="))) {
    zone_name = words.substr(0, space).substr(words.find('=') + 1);
    words.remove_prefix(space + 1);
  }
  const auto schedule = api::CronSchedule::parse(words);
  if (!schedule.ok()) {
    return Refusal{"UnparseableSchedule",
                   fmt::format("unparseable schedule: \"{}\" : {}", words, schedule.error().message())};
  }
  if (!zone_name.empty()) {
    auto zone = api::TimeZone::load(zone_name);
    if (!zone.ok()) {
      return Refusal{"UnknownTimeZone",
                     fmt::format("invalid timeZone: \"{}\": {}", zone_name, zone.error().message())};
    }
    out.zone = std::move(zone).value();
  }
  const bool is_local = zone_name.empty() && cron.annotation(api::kDefaultTimeZoneAnnotation) != "UTC";
  const api::TimeZone& zone = is_local ? local : out.zone;
  auto since = seconds_in(view.status().last_schedule_time())
                   .value_or(seconds_in(view.metadata().creation_timestamp()).value_or(now));
  // A time from a clock that was ahead must not stop the schedule.
  if (const auto skipped = seconds_in(cron.annotation(api::kSkipRunsUntil)); skipped && *skipped <= now)
    since = std::max(since, *skipped);
  if (const auto deadline = view.spec().starting_deadline_seconds())
    since = std::max(since, now - std::chrono::seconds(*deadline));

  out.next = schedule->next(now, zone);
  if (!out.next)
    return Refusal{"InvalidSchedule",
                   fmt::format("invalid schedule: {} : this date never comes", view.spec().schedule())};
  out.start = schedule->last(since, now, zone);
  if (!out.start) return std::nullopt;
  int missed = 0;
  for (auto at = schedule->next(since, zone); at && *at < *out.start && missed <= kMissedMany;
       at = schedule->next(*at, zone)) {
    ++missed;
  }
  out.many_missed = missed > kMissedMany;
  return std::nullopt;
}

std::string job_name(const api::Object& cron, Seconds scheduled) {
  return fmt::format("{}-{}", cron.name(), scheduled.time_since_epoch().count() / 60);
}

api::Object make_job(const api::Object& cron, Seconds scheduled, const api::TimeZone& zone) {
  const auto job_template = batchv1::CronJob(cron).spec().job_template();
  api::Draft<batchv1::Job> job;
  job.set_kind();
  const auto metadata = job.metadata();
  metadata.name().set(job_name(cron, scheduled));
  metadata.ns().set(cron.ns());
  metadata.labels().set(job_template.metadata().labels());
  metadata.annotations().set(job_template.metadata().annotations());
  metadata.annotations()[kScheduledAt].set(in_zone(scheduled, zone));
  add_controller(metadata, cron, kKind);
  job.spec().set(job_template.spec());
  return job.finish();
}

bool is_active(batchv1::CronJob cron, std::string_view uid) {
  return std::ranges::any_of(cron.status().active(), [uid](auto one) { return one.uid() == uid; });
}

bool is_active_by_name(batchv1::CronJob cron, std::string_view name) {
  return std::ranges::any_of(cron.status().active(), [name](auto one) { return one.name() == name; });
}

api::Object with_active(batchv1::CronJob cron, const api::Object& job) {
  api::Draft<batchv1::CronJob> draft(cron);
  const auto reference = draft.status().active().append();
  reference.kind().set(batchv1::Job::kKind);
  reference.api_version().set(batchv1::Job::kApiVersion);
  reference.ns().set(job.ns());
  reference.name().set(job.name());
  reference.uid().set(job.uid());
  reference.resource_version().set(job.resource_version());
  return draft.finish();
}

api::Object without_active(batchv1::CronJob cron, std::string_view uid) {
  api::Draft<batchv1::CronJob> draft(cron);
  api::erase_elements(draft.status().active(), [uid](auto one) { return one.uid() == uid; });
  return draft.finish();
}

api::Object with_last_schedule(batchv1::CronJob cron, Seconds scheduled) {
  api::Draft<batchv1::CronJob> draft(cron);
  draft.status().last_schedule_time().set(rt::format_time(rt::WallTime(scheduled.time_since_epoch())));
  return draft.finish();
}

std::vector<api::Object> beyond_history(batchv1::CronJob cron, const std::vector<api::Object>& jobs) {
  std::vector<api::Object> expendable;
  const std::pair<batchv1::JobConditionType, std::optional<std::int64_t>> limits[] = {
      {batchv1::JobConditionType::kComplete, cron.spec().successful_jobs_history_limit()},
      {batchv1::JobConditionType::kFailed, cron.spec().failed_jobs_history_limit()}};
  for (const auto& [type, given] : limits) {
    if (!given) continue;
    std::vector<api::Object> finished;
    for (const auto& job : jobs) {
      if (final_condition(job).type() == type && !job.deleting()) finished.push_back(job);
    }
    const auto limit = static_cast<std::size_t>(std::max<std::int64_t>(*given, 0));
    if (finished.size() <= limit) continue;
    const auto age = [](const api::Object& job) {
      return std::pair(time_of(batchv1::Job(job).status().start_time()).value_or(created_at(job)),
                       job.name());
    };
    std::sort(finished.begin(), finished.end(),
              [&age](const api::Object& a, const api::Object& b) { return age(a) < age(b); });
    finished.resize(finished.size() - limit);
    expendable.insert(expendable.end(), finished.begin(), finished.end());
  }
  return expendable;
}

bool forgotten(const api::Object& cron, const api::Object& job) {
  const auto scheduled = rt::parse_time(job.annotation(kScheduledAt));
  if (!scheduled || job_name(cron, seconds_of(*scheduled)) != job.name()) return false;
  const auto last = seconds_in(batchv1::CronJob(cron).status().last_schedule_time());
  return !last || *last < seconds_of(*scheduled);
}

}  // namespace mk::controller::cronjob
