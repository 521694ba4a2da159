#include <fmt/format.h>

#include "describe/describe.h"
#include "mk/api/table.h"
#include "mk/base/strings.h"
#include "mk/rt/clock.h"

namespace mk::kubectl {

using api::Json;

namespace {

void job_settings(Page& page, const Json& spec) {
  page.present(0, spec,
               {{"Parallelism", "parallelism"},
                {"Completions", "completions"},
                {"Completion Mode", "completionMode"},
                {"Backoff Limit", "backoffLimit"},
                {"TTL Seconds After Finished", "ttlSecondsAfterFinished"},
                {"Active Deadline Seconds", "activeDeadlineSeconds"}});
}

}  // namespace

void describe_job(Page& page, const Json& job) {
  page.head(job, true);
  page.field(0, "Selector", selector_text(job));
  page.controller(job);
  job_settings(page, api::object(job, "spec"));
  page.present(0, job, {{"Suspend", "spec.suspend"}});
  const auto started = api::str(job, "status.startTime"), completed = api::str(job, "status.completionTime");
  if (!started.empty()) page.field(0, "Start Time", long_time(started));
  if (!completed.empty()) page.field(0, "Completed At", long_time(completed));
  if (const auto from = rt::parse_time(started), to = rt::parse_time(completed); from && to)
    page.field(0, "Duration", api::human_duration(rt::unix_seconds(*to) - rt::unix_seconds(*from)));
  page.field(0, "Pods Statuses",
             fmt::format("{} Active ({} Ready) / {} Succeeded / {} Failed", api::num(job, "status.active"),
                         api::num(job, "status.ready"), api::num(job, "status.succeeded"),
                         api::num(job, "status.failed")));
  page.present(0, job, {{"Completed Indexes", "status.completedIndexes"}});
  page.pod_template(api::object(job, "spec.template"));
  page.conditions_with_messages(job);
}

void describe_cron_job(Page& page, const Json& cron) {
  page.head(cron, true);
  page.present(0, cron,
               {{"Schedule", "spec.schedule"},
                {"Concurrency Policy", "spec.concurrencyPolicy"},
                {"Suspend", "spec.suspend"},
                {"Time Zone", "spec.timeZone"},
                {"Successful Job History Limit", "spec.successfulJobsHistoryLimit"},
                {"Failed Job History Limit", "spec.failedJobsHistoryLimit"},
                {"Starting Deadline Seconds", "spec.startingDeadlineSeconds"}});
  job_settings(page, api::object(cron, "spec.jobTemplate.spec"));
  page.pod_template(api::object(cron, "spec.jobTemplate.spec.template"));
  page.field(0, "Last Schedule Time", long_time(api::str(cron, "status.lastScheduleTime", "<unset>")));
  std::vector<std::string> active;
  for (const auto& job : api::list(cron, "status.active")) active.emplace_back(api::str(job, "name"));
  page.field(0, "Active Jobs", join(active, ", "));
}

}  // namespace mk::kubectl
