#include "backup_objects.h"

#include <fmt/core.h>

#include "admin.h"
#include "backup_job.h"
#include "backup_stream.h"
#include "mk/api/record.h"
#include "mk/backup/object_report.h"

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
  if (report.missing > 0 && !is_dry_run)
    fmt::print(
        "Remove the causes, and repeat the command. With --skip-checks, no object waits for another.\n");
}

}  // namespace

int restore_with_objects(const KubeconfigChoice& kubeconfig, const mk::volumes::OperationSpec& spec,
                         bool is_dry_run, bool is_json) {
  const std::string verb = std::string(is_dry_run ? "plan-" : "") + backup::kRestoreObjectsVerb;
  const auto result = run_backup_job(kubeconfig, verb, api::record::encode(spec).get_object());
  if (!result.ok()) return fail("backup", explain_unknown_verb(result.error()));
  const auto report = api::record::decode<backup::ObjectReport>(*result);
  if (!report.ok()) return fail("backup", report.error());
  is_json ? print_foreign(api::to_json(*result) + "\n") : print_object_report(*report, is_dry_run);
  return report->missing > 0 || report->is_inconsistent ? 1 : 0;
}

}  // namespace mk::cmd
