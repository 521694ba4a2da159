#include "mk/api/cron.h"
#include "strategies/cron_schedule.h"
#include "strategies/job_spec.h"
#include "strategies/strategies.h"
#include "strategies/workload.h"

namespace mk::apiserver {

using api::Json;

namespace {

constexpr std::size_t kNameMax = 52;  // eleven more are appended for the names of jobs

const Json* default_time_zone(const Json& cron) {
  return api::object(cron, "metadata.annotations").if_contains(api::kDefaultTimeZoneAnnotation);
}

bool names_zone(const Json& spec) {
  return api::str(spec, "schedule").find("TZ") != std::string_view::npos;
}

void refuse_zone_in_schedule(const Json& spec, Report& report) {
  report.invalid(Path("spec.schedule"), api::str(spec, "schedule"),
                 "cannot use TZ or CRON_TZ in schedule, use timeZone field instead");
}

void validate_schedule(const Json& spec, bool creates, const Path& path, Report& report) {
  const auto schedule = api::str(spec, "schedule");
  const Path schedule_path = path.child("schedule");
  if (schedule.empty()) {
    report.required(schedule_path);
  } else if (names_zone(spec)) {
    if (creates) refuse_zone_in_schedule(spec, report);
  } else {
    report.check(schedule_path, schedule, check_cron_schedule(schedule));
  }
  if (const Json* zone = api::find(spec, "timeZone")) {
    report.check(path.child("timeZone"), text_of(*zone), check_time_zone(text_of(*zone)));
  }
}

class CronJobStrategy : public WorkloadStrategy {
 public:
  CronJobStrategy() : WorkloadStrategy("spec.jobTemplate.spec.template.spec") {}

  void set_defaults(Json& cron) const override {
    Json& spec = ensure_object(cron, "spec");
    default_text(spec, "concurrencyPolicy", "Allow");
    default_to(spec, "suspend", false);
    default_to(spec, "successfulJobsHistoryLimit", 3);
    default_to(spec, "failedJobsHistoryLimit", 1);
    // Of the jobs, only their pods get defaults here; the rest when a job is made.
    default_job_template(ensure_object(spec, "jobTemplate.spec"));
    default_to(spec, "jobTemplate.metadata", api::JsonObject());
  }

  // A client that replaces the object does not know the annotation, and must not move the schedule.
  void prepare_for_update(const WriteContext& context, Json& cron, const Json& old) const override {
    WorkloadStrategy::prepare_for_update(context, cron, old);
    if (const Json* zone = default_time_zone(old);
        zone && *zone == "UTC" && !api::find(cron, "spec.timeZone"))
      ensure_object(cron, "metadata.annotations").as_object().emplace(api::kDefaultTimeZoneAnnotation, *zone);
  }

  void warn(const Json& cron, std::vector<std::string>& warnings) const override {
    warn_of_job_spec(cron, "spec.jobTemplate.spec", warnings);
  }

  void validate(const WriteContext& context, const Json& cron, Causes& causes) const override {
    Report report(causes);
    const auto name = api::str(cron, "metadata.name");
    if (context.operation == "CREATE" && name.size() > kNameMax) {
      report.invalid(Path("metadata.name"), name, "must be no more than 52 characters");
    }
    if (const Json* zone = default_time_zone(cron); zone && *zone != "Local" && *zone != "UTC") {
      const Path annotations("metadata.annotations");
      report.not_supported(annotations.key(api::kDefaultTimeZoneAnnotation), text_of(*zone),
                           {"Local", "UTC"});
    }
    const Json& spec = spec_of(cron);
    const Path path("spec");
    validate_schedule(spec, context.operation == "CREATE", path, report);
    check_non_negative(spec, "startingDeadlineSeconds", path, report);
    check_enum(spec, "concurrencyPolicy", {"Allow", "Forbid", "Replace"}, path, report);
    check_non_negative(spec, "successfulJobsHistoryLimit", path, report);
    check_non_negative(spec, "failedJobsHistoryLimit", path, report);
    const Path template_path = path.child("jobTemplate");
    const Json* job_template = api::find(spec, "jobTemplate");
    if (job_template == nullptr) return;
    const Path job_path = template_path.child("spec");
    if (const Json* selector = api::find(*job_template, "spec.selector"))
      report.invalid(job_path.child("selector"), *selector, "`selector` will be auto-generated");
    if (api::flag(*job_template, "spec.manualSelector")) {
      report.not_supported(job_path.child("manualSelector"), "true", {"nil", "false"});
    }
    validate_job_spec(spec_of(*job_template), job_path, report);
  }

  // A migrated CronJob may keep a time zone in its schedule, so that it can still be suspended or changed.
  void validate_update(const WriteContext&, const Json& cron, const Json& old,
                       Causes& causes) const override {
    Report report(causes);
    if (names_zone(spec_of(cron)) && (!same(cron, old, "spec.schedule") || api::find(cron, "spec.timeZone")))
      refuse_zone_in_schedule(spec_of(cron), report);
  }
};

}  // namespace

std::unique_ptr<Strategy> make_cron_job_strategy() {
  return std::make_unique<CronJobStrategy>();
}

}  // namespace mk::apiserver
