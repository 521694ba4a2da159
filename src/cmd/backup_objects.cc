#include "backup_objects.h"

#include <fmt/core.h>

#include <cstdio>

#include "admin.h"
#include "backup_job.h"
#include "backup_stream.h"
#include "mk/api/record.h"
#include "mk/backup/object_report.h"
#include "mk/base/strings.h"
#include "mk/rt/clock.h"

namespace mk::cmd {
namespace {

void print_object_report(const backup::ObjectReport& report, bool is_dry_run) {
  const char* restored = is_dry_run ? "would restore" : "restored";
  const char* skipped = is_dry_run ? "would skip" : "skipped";
  const char* missing = is_dry_run ? "could NOT restore" : "NOT restored";
  for (const backup::ObjectOutcome& each : report.items) {
    const char* result = each.result == backup::kObjectRestored  ? restored
                         : each.result == backup::kObjectSkipped ? skipped
                                                                 : missing;
    fmt::print("{} {}\n", result,
               one_line(each.resource + "/" + each.name + (each.why.empty() ? "" : ": " + each.why)));
  }
  const std::int64_t unlisted = report.restored + report.skipped + report.missing - std::ssize(report.items);
  if (unlisted > 0) fmt::print("{} more objects are not listed\n", unlisted);
  fmt::print("backup {} of {}: {} {}, {} {}, {} {}\n", report.number, one_line(report.time), restored,
             report.restored, skipped, report.skipped, missing, report.missing);
}

void print_next_steps(const backup::ObjectReport& report, bool is_dry_run) {
  std::vector<std::string> started;
  for (const backup::ObjectOutcome& each : report.items)
    if (each.starts) started.push_back(each.resource + "/" + each.name);
  if (!started.empty())
    fmt::print("These {} to run: {}\n", is_dry_run ? "would start" : "start", one_line(join(started, ", ")));
  for (const backup::Elsewhere& each : report.elsewhere)
    fmt::print("still missing: {0}/{1}; backup {2} has it (--number {2} --object {0}/{1})\n",
               one_line(each.resource), one_line(each.name), each.number);
  if (report.is_inert)
    fmt::print(
        "The copy is inert: it has no route, address or schedule, and its pods reach only each other. To "
        "lift "
        "that, repeat the command with --activate.\n");
  if (!report.plan.empty())
    fmt::print(
        "Some objects need your consent. To restore all of them, repeat the command with --plan {}, or name "
        "some with --object KIND/NAME.\n",
        one_line(report.plan));
  else if (report.continues)
    fmt::print("The server keeps trying, and restores the waiting objects when the data has arrived.\n");
  else if (report.missing > 0 && !is_dry_run)
    fmt::print(
        "Remove the causes, and repeat the command. With --skip-checks, no object waits for another.\n");
}

// Asks for the plan of each backup that has the namespace, the newest first, until one would restore
// something.
Error explain_empty_restore(const KubeconfigChoice& kubeconfig, backup::ObjectRequest request) {
  request.number = 0;
  request.plan.clear();
  for (request.until.clear();;) {
    const auto plan = run_backup_job(kubeconfig, std::string("plan-") + backup::kRestoreObjectsVerb,
                                     api::record::encode(request).get_object());
    const auto report = plan.ok() ? api::record::decode<backup::ObjectReport>(*plan) : plan.error();
    if (!report.ok())
      return Error(Reason::kNotFound,
                   "this backup has no object that the namespace lacks, and no other one was found: " +
                       report.error().message());
    if (report->restored > 0 || !report->plan.empty())
      return Error(Reason::kNotFound,
                   fmt::format("this backup has no object that the namespace lacks. The newest backup that "
                               "has some is of {}; repeat the command with --number {}",
                               one_line(report->time), report->number));
    const auto made = rt::parse_time(report->time);
    if (!made || (!request.until.empty() && report->time > request.until))
      return Error(Reason::kInvalid, "the server has chosen a backup of another time");
    request.until = rt::format_time(*made - std::chrono::seconds(1));
  }
}

}  // namespace

int restore_with_objects(const KubeconfigChoice& kubeconfig, const backup::ObjectRequest& request,
                         bool is_dry_run, bool is_json) {
  const std::string verb = std::string(is_dry_run ? "plan-" : "") + backup::kRestoreObjectsVerb;
  const auto result = run_backup_job(kubeconfig, verb, api::record::encode(request).get_object());
  if (!result.ok()) return fail("backup", explain_unknown_verb(result.error()));
  const auto report = api::record::decode<backup::ObjectReport>(*result);
  if (!report.ok()) return fail("backup", report.error());
  if (is_json) {
    print_foreign(api::to_json(*result) + "\n");
  } else {
    print_object_report(*report, is_dry_run);
    print_next_steps(*report, is_dry_run);
  }
  if (report->restored == 0 && report->missing == 0) {
    std::fflush(stdout);
    return fail("backup", explain_empty_restore(kubeconfig, request));
  }
  return report->missing > 0 || report->is_inconsistent ? 1 : 0;
}

}  // namespace mk::cmd
