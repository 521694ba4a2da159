#include "jobs.h"

#include <fmt/core.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "mk/api/record.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/log.h"
#include "mk/snapshots/places.h"
#include "operation_steps.h"
#include "planning.h"
#include "restore.h"
#include "save.h"

namespace mk::backup {
namespace {

constexpr Log kLog("node");
constexpr std::int64_t kCheckParts = 10;
constexpr auto kCheckInterval = std::chrono::days(7);

template <class T>
std::string error_text(const Result<T>& result) {
  return result.ok() ? "" : result.error().message();
}

api::Json job_result(std::vector<Entry> entries, std::int64_t number = 0) {
  const api::Json summary = Manifest{.entries = std::move(entries)}.summary().to_json();
  api::JsonObject out{{"items", api::list(summary, "entries")}};
  if (number > 0) out["number"] = number;
  return out;
}

Result<void> check_not_copy(const Run& run) {
  if (!run.server.options.is_copy) return ok();
  return Error(Reason::kConflict,
               "this cluster is a copy of one that still runs, so it does not change the backups");
}

// `number` is a backup to delete; 0 applies the retention.
rt::Task<Result<void>> prune(const Run& run, Catalog catalog, std::int64_t number) {
  run.show("deleting old backups");
  const instance::Options& options = run.server.options;
  const auto former = snapshots::former_cluster_ids(options.paths());
  Catalog::Pruning pruning{{former.begin(), former.end()},
                           number == 0 ? static_cast<std::size_t>(options.backup_retention) : 0,
                           number};
  pruning.own_clusters.insert(run.server.files.cluster_id);
  pruning.in_use = read_pending_images(run);
  MK_CO_TRY(co_await settle_holds(run));
  MK_CO_ASSIGN(const auto operations, co_await unfinished_operations(run));
  for (const Operation& operation : operations)
    for (const volumes::Item& item : operation.status.items)
      if (operation.spec.type == volumes::OperationType::kRestore) pruning.in_use.push_back(entry_of(item));
  co_return co_await run.blocking([catalog, pruning] { return catalog.prune(pruning); });
}

rt::Task<Result<void>> try_backup(const Run& run, Status& status, bool only_if_due) {
  MK_CO_TRY(check_not_copy(run));
  run.show("the list of backups");
  MK_CO_ASSIGN(const Catalog catalog, co_await run.open_catalog());
  MK_CO_ASSIGN(const auto previous, co_await newest_backup(run, catalog));
  const api::Seconds now{std::chrono::seconds(run.server.process.now_seconds())};
  const std::string& own = run.server.files.cluster_id;
  if (previous && status.newest && status.newest->cluster == own)
    status.other_writer = previous->cluster == own ? "" : previous->server;
  if (previous) status.newest = previous->summary();
  // A backup from the future has a wrong time, and does not count.
  if (only_if_due && previous && status.other_writer.empty() && previous->time <= run.now() &&
      status.due(1, now) > now)
    co_return ok();
  MK_CO_ASSIGN(const auto damaged, co_await run.blocking([catalog] { return catalog.damaged(); }));
  const auto saved = co_await save_backup(run, catalog, previous, damaged);
  if (saved.ok()) {
    status.newest = saved->summary();
    kLog.info("made a backup", "number", saved->number, "destination", catalog.destination().text());
  }
  // After a failure too, because a lower retention is the remedy for a full destination.
  const auto pruned = co_await prune(run, catalog, 0);
  // The lock of a machine that was switched off during a job expires after half an hour.
  if (!pruned.ok() && pruned.error().is(Reason::kConflict))
    kLog.info("a locked repository is pruned after the next backup", "why", pruned.error().message());
  else if (saved.ok())
    status.prune_error = error_text(pruned);
  if (!saved.ok()) co_return saved.error();
  if (!damaged.contains(kSiteRepository)) co_return ok();
  // A scheduled job goes on to its check, which may find the repository repaired.
  if (status.check_error.empty()) status.check_error = damage_warning(kSiteRepository);
  co_return only_if_due ? ok() : Error(Reason::kInternalError, damage_warning(kSiteRepository));
}

rt::Task<Result<api::Json>> back_up(const Run& run, Status& status, bool only_if_due) {
  const auto done = co_await try_backup(run, status, only_if_due);
  if (!run.server.options.backup_destination.empty() && !run.server.options.is_copy)
    status.backup_error = error_text(done);
  MK_CO_TRY(done);
  api::Json out = job_result(status.newest->entries, status.newest->number);
  api::set(out, "omitted", api::record::encode(status.newest->omitted));
  api::set(out, "notes", api::texts(status.newest->notes));
  co_return out;
}

rt::Task<Result<api::Json>> check(const Run& run, Status& status, bool reads_all) {
  MK_CO_ASSIGN(const Catalog catalog, co_await run.open_catalog());
  run.show("reading the backups");
  const std::string part =
      reads_all ? kAllData : fmt::format("{}/{}", status.checks % kCheckParts + 1, kCheckParts);
  const auto checked = co_await run.blocking([catalog, part] { return catalog.check(part); });
  status.check_error = error_text(checked);
  if (checked.ok() || reads_all) status.checked = run.now();
  MK_CO_TRY(checked);
  ++status.checks;
  co_return job_result({});
}

Result<void> begin_request(Request& request) {
  if (request.is_withdrawn) return Error(Reason::kConflict, "the request was withdrawn");
  request.has_begun = true;
  return ok();
}

// The result also has "waiting", with the way out of each operation that has not ended.
rt::Task<Result<api::Json>> follow_operations(const Run& run, Request& request,
                                              std::vector<Operation> operations, std::vector<Entry> entries) {
  for (const Operation& each : operations) request.operations.push_back(each.name);
  std::vector<std::string> waiting;
  for (Operation& operation : operations) {
    MK_CO_ASSIGN(operation, co_await drive(run, operation, Reach::kEnd));
    const volumes::OperationStatus& status = operation.status;
    if (operation.spec.is_move() && status.phase != volumes::Phase::kSucceeded) {
      const char* result = status.phase == volumes::Phase::kFinishing
                               ? "the volume has moved, and its old directory is deleted later"
                           : status.is_committed() ? "the move continues later"
                           : status.has_failed     ? "the volume stays where it was"
                                                   : "the move was cancelled";
      co_return Error(Reason::kConflict, status.message).wrap(result);
    }
    if (!status.has_ended()) waiting.push_back(way_out(operation));
    for (const volumes::Item& item : status.items)
      entries.emplace_back(entry_of(item)).error = error_of(operation, item);
  }
  (void)co_await collect_operations(run);  // The next job repeats it.
  api::Json out = job_result(std::move(entries));
  if (!waiting.empty()) api::set(out, "waiting", api::texts(waiting));
  co_return out;
}

api::Json plan_result(volumes::Plan plan) {
  for (volumes::Item& item : plan.items) item.volume_object = item.claim_object = nullptr;
  return api::JsonObject{{"items", api::record::encode(plan.items)}, {"notes", api::texts(plan.notes)}};
}

rt::Task<Result<api::Json>> restore_node(const Run& run, Status& status, Request& request,
                                         volumes::OperationSpec spec) {
  MK_CO_ASSIGN(const ChosenBackup chosen, co_await choose_backup(run, spec));
  request.notes = chosen.notes;
  if (request.is_dry_run) {
    volumes::Plan plan{.notes = chosen.notes};
    for (const Entry& entry : chosen.manifest.entries)
      plan.items.push_back(item_of(entry, volumes::HoldMode::kIfMissing));
    co_return plan_result(std::move(plan));
  }
  MK_CO_TRY(begin_request(request));
  run.predecessor = spec.node;
  MK_CO_ASSIGN(Missing missing, co_await mark_missing(run, chosen.manifest, spec.node));
  status.images = co_await continue_images(run);
  for (Entry& entry : missing.entries) {
    const auto waiting = std::ranges::find(status.images, entry.node, &Entry::node);
    if (entry.volume.empty()) entry.error = waiting == status.images.end() ? "" : waiting->error;
  }
  co_return co_await follow_operations(run, request, std::move(missing.operations),
                                       std::move(missing.entries));
}

// A repeated command follows its move. A script that moves a pod's claims one by one finds that the first
// command has moved the others too.
rt::Task<Result<std::vector<Operation>>> earlier_move(const Run& run, volumes::OperationSpec spec) {
  MK_CO_ASSIGN(const auto all, co_await run.list(volumes::kOperations));
  for (const api::Object& each : all) {
    const Operation other = volumes::read_operation(each).value_or(Operation());
    const auto item = std::ranges::find(other.status.items, spec.claim, &volumes::Item::claim);
    if (!other.spec.is_move() || other.spec.ns != spec.ns || other.spec.node != spec.node ||
        item == other.status.items.end() || other.spec.type != spec.type || other.is_deleted)
      continue;
    MK_CO_ASSIGN(const api::Object volume,
                 co_await run.find(api::volume::kVolumes, api::Key("", item->volume)));
    const bool has_followed = other.status.phase == volumes::Phase::kSucceeded &&
                              other.spec.claim != spec.claim && volume &&
                              api::corev1::PersistentVolume(volume).status().phase() ==
                                  api::corev1::PersistentVolumePhase::kBound &&
                              api::volume::data_node(volume) == spec.node;
    if (has_followed || other.status.phase < volumes::Phase::kCancelling) co_return std::vector{other};
  }
  co_return std::vector<Operation>();
}

// Claims that a restore only creates get an operation each, so that one damaged backup holds up no other.
rt::Task<Result<api::Json>> operate_on_volumes(const Run& run, Status& status, Request& request) {
  using enum volumes::OperationType;
  MK_CO_ASSIGN(auto spec, api::record::decode<volumes::OperationSpec>(request.body));
  const auto move = api::flag(request.body, "mirrored") ? kConvert : kMove;
  spec.type = request.verb == "restore" ? kRestore : request.verb == "undelete" ? kUndelete : move;
  MK_CO_TRY(co_await settle_holds(run));
  if (spec.type == kRestore && !spec.node.empty())
    co_return co_await restore_node(run, status, request, spec);
  MK_CO_ASSIGN(auto operations, co_await earlier_move(run, spec));
  if (!operations.empty() && !request.is_dry_run) {
    MK_CO_TRY(begin_request(request));
    co_return co_await follow_operations(run, request, std::move(operations), {});
  }
  MK_CO_ASSIGN(volumes::Plan plan, co_await make_plan(run, spec));
  request.notes = plan.notes;
  if (request.is_dry_run) co_return plan_result(std::move(plan));
  MK_CO_TRY(begin_request(request));
  std::vector<std::vector<volumes::Item>> parts{plan.items};
  if (spec.type == kRestore &&
      std::ranges::count(plan.items, volumes::HoldMode::kReplace, &volumes::Item::mode) == 0) {
    parts.clear();
    for (const volumes::Item& item : plan.items) parts.push_back({item});
  }
  for (const auto& items : parts) {
    if (parts.size() > 1) spec.claim = items.front().claim;
    MK_CO_ASSIGN(Operation operation,
                 co_await create_operation(run, spec, first_status(run, {items, plan.notes})));
    MK_CO_ASSIGN(operation, co_await drive(run, operation, Reach::kApi));
    operations.push_back(std::move(operation));
  }
  co_return co_await follow_operations(run, request, std::move(operations), {});
}

}  // namespace

bool is_job_verb(std::string_view verb) {
  return verb == "now" || verb == "check" || verb == "delete" || is_volume_verb(verb);
}

bool is_volume_verb(std::string_view verb) {
  return verb == "restore" || verb == "move" || verb == "undelete";
}

rt::Task<Result<api::Json>> run_requested_job(const Run& run, Status& status, Request& request) {
  if (is_volume_verb(request.verb)) co_return co_await operate_on_volumes(run, status, request);
  MK_CO_TRY(begin_request(request));
  if (request.verb == "now") co_return co_await back_up(run, status, false);
  if (request.verb == "check") co_return co_await check(run, status, true);
  MK_CO_TRY(check_not_copy(run));
  if (api::num(request.body, "number") < 1)
    co_return Error(Reason::kInvalid, "a backup is deleted by its number");
  MK_CO_ASSIGN(const Catalog catalog, co_await run.open_catalog());
  MK_CO_TRY(co_await newest_backup(run, catalog));  // refuses another cluster's backups
  MK_CO_TRY(co_await prune(run, catalog, api::num(request.body, "number")));
  MK_CO_ASSIGN(const auto newest, co_await newest_backup(run, catalog));
  status.newest = newest ? std::optional(newest->summary()) : std::nullopt;
  co_return job_result({});
}

rt::Task<Result<api::Json>> run_scheduled_job(const Run& run, Status& status) {
  MK_CO_ASSIGN(api::Json result, co_await back_up(run, status, true));
  const auto checked = rt::parse_time(status.checked);
  const rt::WallTime now = run.server.process.clock->now();
  // The status has the check's result. Only a check of all data can show that an earlier failure has ended.
  if (!checked || *checked > now || now - *checked >= kCheckInterval)
    (void)co_await check(run, status, !status.check_error.empty());
  co_return result;
}

rt::Task<Result<api::Json>> run_pending_jobs(const Run& run, Status& status, Reach reach,
                                             std::string started) {
  status.images = co_await continue_images(run);  // first, so that pods find their images
  MK_CO_TRY(co_await continue_operations(run, reach, std::move(started)));
  co_return job_result({});
}

}  // namespace mk::backup
