#include "volume_operations.h"

#include <fmt/core.h>

#include "admin.h"
#include "backup_job.h"
#include "backup_stream.h"
#include "json_output.h"
#include "mk/api/record.h"
#include "mk/backup/operation_result.h"
#include "mk/base/terminal_text.h"
#include "operation_watch.h"

namespace mk::cmd {
namespace {

using mk::volumes::OperationType;

std::string subject_of_item(const api::Json& item) {
  const auto text = [&item](std::string_view key) { return one_line(api::str(item, key)); };
  if (text("volume").empty()) return "the images of node " + text("node");
  return text("claim").empty() ? "volume " + text("volume")
                               : "claim " + text("namespace") + "/" + text("claim");
}

std::string source_of_item(const api::Json& item) {
  const std::string time = one_line(api::str(item, "time"));
  if (time.empty()) return "";
  return (api::str(item, "trashEntry").empty() ? " from the backup of " : " from the trash, as of ") + time;
}

std::string bytes_text(std::int64_t bytes) {
  return bytes < 1024 ? fmt::format("{} byte{}", bytes, bytes == 1 ? "" : "s") : size_text(bytes) + "B";
}

void print_plan(const api::Json& plan, const mk::volumes::OperationSpec& spec) {
  for (const api::Json& item : api::list(plan, "items")) {
    const auto text = [&item](std::string_view key) { return one_line(api::str(item, key)); };
    const std::string subject =
        fmt::format("{} ({})", subject_of_item(item), size_text(api::num(item, "bytes")));
    if (spec.is_move())
      fmt::print("would move {} from node {} to node {}, and restart its pods", subject, text("from"),
                 text("node"));
    else if (text("mode") == "replace")
      fmt::print("would restore {} on node {}{}, restart its pods, and put its present data into the trash",
                 subject, text("node"), source_of_item(item));
    else
      fmt::print("would {} {} on node {}{}", spec.node.empty() ? "create" : "restore what is missing of",
                 subject, text("node"), source_of_item(item));
    fmt::print("{}{}\n", text("inconsistency").empty() ? "" : "; NOT CONSISTENT: ", text("inconsistency"));
  }
}

void print_lost_files(const api::Json& item) {
  const std::int64_t count = api::num(item, "lostCount");
  if (count == 0) return;
  const auto names = api::strings(item, "lostFiles");
  fmt::print("NOT restored, because the backup is damaged:\n");
  for (const std::string& name : names) fmt::print("  {}\n", terminal_text(name));
  if (count > std::ssize(names)) fmt::print("  and {} more\n", count - std::ssize(names));
}

void print_moved(const api::Json& result, const mk::volumes::OperationSpec& spec) {
  fmt::print("claim {}/{} is now {}on node {}\n", spec.ns, spec.claim,
             spec.type == OperationType::kConvert ? "mirrored, with its first replica " : "", spec.node);
  for (const api::Json& item : api::list(result, "items"))
    if (api::str(item, "claim") != spec.claim)
      fmt::print("{} has moved with it, because they share a pod\n", subject_of_item(item));
}

Result<api::Json> carry_out(const KubeconfigChoice& kubeconfig, const mk::volumes::OperationSpec& spec,
                            bool is_dry_run) {
  const std::string verb = std::string(is_dry_run ? "plan-" : "") + backup::kOperationVerb;
  auto answer = run_backup_job(kubeconfig, verb, api::record::encode(spec).get_object());
  if (!answer.ok()) return explain_unknown_verb(answer.error());
  if (is_dry_run) return answer;
  MK_ASSIGN(const auto started, api::record::decode<backup::StartedOperations>(*answer));
  MK_ASSIGN(const auto operations, watch_operations(kubeconfig, started.operations));
  auto out = backup::result_of_operations(started, operations);
  if (!out.ok()) return Error(out.error().reason(), one_line(out.error().message()));
  return out;
}

}  // namespace

int run_volume_operation(const KubeconfigChoice& kubeconfig, const mk::volumes::OperationSpec& spec,
                         bool is_dry_run, bool is_json) {
  const bool is_restore = spec.type == OperationType::kRestore;
  const auto result = carry_out(kubeconfig, spec, is_dry_run);
  if (!result.ok()) return fail(is_restore ? "backup" : "volume", result.error());
  if (is_dry_run || spec.is_move()) {
    is_json ? print_json(*result) : is_dry_run ? print_plan(*result, spec) : print_moved(*result, spec);
    return 0;
  }
  const int exit_code = print_entries(result, "restored", is_json);
  if (!is_json)
    for (const std::string& way_out : api::strings(*result, "waiting"))
      fmt::print("The server keeps trying, and new pods wait. {}\n", terminal_text(way_out));
  return exit_code;
}

int print_entries(const Result<api::Json>& result, const char* done, bool is_json) {
  if (!result.ok()) return fail("backup", result.error());
  int exit_code = 0;
  for (const api::Json& entry : api::list(*result, "items")) {
    const auto text = [&entry](std::string_view key) { return one_line(api::str(entry, key)); };
    const std::string subject = subject_of_item(entry);
    if (!text("error").empty() || !text("inconsistency").empty()) exit_code = 1;
    if (api::num(entry, "lostCount") != 0) exit_code = 1;
    if (is_json) continue;
    if (!text("error").empty()) {
      fmt::print("NOT {}: {}: {}\n", done, subject, text("error"));
      continue;
    }
    if (!text("skipped").empty()) {
      fmt::print("skipped {}: {}\n", subject, text("skipped"));
      continue;
    }
    const std::int64_t paused = api::num(entry, "pausedMilliseconds");
    fmt::print("{} {}", done, subject);
    if (api::num(*result, "number") > 0)
      fmt::print(": {}, with {} of new data and metadata", bytes_text(api::num(entry, "bytes")),
                 bytes_text(api::num(entry, "addedBytes")));
    else
      fmt::print("{}", source_of_item(entry));
    if (paused > 0) fmt::print("; paused for {} ms", paused);
    fmt::print("{}{}\n", text("inconsistency").empty() ? "" : "; NOT CONSISTENT: ", text("inconsistency"));
    print_lost_files(entry);
  }
  if (is_json) std::puts(api::to_json(*result).c_str());
  return exit_code;
}

}  // namespace mk::cmd
