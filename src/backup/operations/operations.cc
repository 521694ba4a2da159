#include "operations/operations.h"

#include <fmt/core.h>

#include <algorithm>

#include "contents/selection.h"
#include "mk/api/mirror.h"
#include "mk/api/record.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/snapshots/places.h"
#include "mk/volumes/placement.h"
#include "operations/mixed_times.h"
#include "operations/operation_steps.h"
#include "operations/planning.h"

namespace mk::backup {
namespace {

using namespace api::volume;
using volumes::OperationType;
using volumes::Phase;

constexpr int kConflictsMax = 20;

// An operation as the API has it now, with its next step.
struct Situation {
  Operation operation;
  volumes::Step step = {};
  api::Object volume = {};  // of that step
};

rt::Task<Result<volumes::Observed>> observe_volume(const Run& run, std::string operation_uid,
                                                   api::Object volume) {
  if (!volume) co_return volumes::Observed();
  volumes::Observed out{.exists = true,
                        .hold = hold_of(volume),
                        .node = std::string(data_node(volume)),
                        .has_moved = has_moved(volume),
                        .is_lost = true,
                        .has_no_copy = volumes::nodes_with_data(volume).empty()};
  if (!out.hold.uid.empty() && out.hold.uid != operation_uid) {
    MK_CO_ASSIGN(out.holder, co_await find_operation(run, out.hold.operation, out.hold.uid));
  }
  for (const std::string& name : volumes::nodes_with_data(volume)) {
    MK_CO_ASSIGN(const api::Object node, co_await run.find_node(name));
    out.is_lost = out.is_lost && !node;
  }
  co_return out;
}

rt::Task<Result<Situation>> observe_operation(const Run& run, Operation known) {
  MK_CO_ASSIGN(const auto found, co_await find_operation(run, known.name, known.uid));
  known.status.phase = Phase::kCancelled;
  known.status.message = "it was deleted";
  Situation out{found.value_or(known)};
  if (out.operation.status.has_ended()) co_return out;
  std::vector<api::Object> objects;
  std::vector<volumes::Observed> observed;
  for (const volumes::Item& item : out.operation.status.items) {
    MK_CO_ASSIGN(const api::Object volume, co_await run.find(kVolumes, api::Key("", item.volume)));
    objects.push_back(volume && (item.uid.empty() || item.uid == volume.uid()) ? volume : api::Object());
    MK_CO_ASSIGN(auto facts, co_await observe_volume(run, known.uid, objects.back()));
    observed.push_back(std::move(facts));
  }
  if (objects.empty()) co_return Error(Reason::kInvalid, "the operation has no plan");
  out.step = volumes::decide(out.operation, observed, run.server.files.cluster_id);
  out.volume = objects[out.step.item];
  co_return out;
}

// Records the progress of a step, and returns when that step is no longer the next one.
rt::Task<> watch_step(const Run& run, Situation begun) {
  for (int second = 1;; ++second) {
    co_await run.server.process.clock->sleep_for(std::chrono::seconds(1));
    const auto now = co_await observe_operation(run, begun.operation);
    if (now.ok() && now->step != begun.step) co_return;
    const Activity activity = run.activity;
    if (second != 2 && second % 5 != 0) continue;
    const std::string share =
        activity.total >= 100 ? fmt::format(": {}%", activity.done / (activity.total / 100)) : "";
    (void)co_await save_status(run, begun.operation, begun.operation.status, activity.text + share);
  }
}

// Only the restore of a node or a site has a node in its spec.
rt::Task<Result<void>> perform_in_step_with_partners(const Run& run, const Situation& now,
                                                     Operation& worked) {
  const volumes::Item& item = worked.status.items.at(now.step.item);
  const bool gets_data = !worked.spec.is_move() && item.has_source();
  if (gets_data && now.step.action == volumes::Action::kVerify && !worked.spec.node.empty())
    MK_CO_TRY(co_await check_one_time(run, item, now.volume));
  MK_CO_TRY(co_await perform_step(run, worked, now.step, now.volume));
  if (gets_data && now.step.action == volumes::Action::kSwitch && item.skipped.empty() &&
      !now.volume.annotation(kOfferedBackup).empty())
    MK_CO_TRY(co_await run.annotate(now.volume, {{kOfferedBackup, ""}}));
  co_return ok();
}

rt::Task<Result<void>> perform_watched(const Run& run, const Situation& now, Operation& worked) {
  auto work = perform_in_step_with_partners(run, now, worked);
  if (!now.step.needs_node()) co_return co_await std::move(work);
  Result<void> done = Error(Reason::kConflict, "the step was interrupted");
  co_await rt::race(rt::store_into(std::move(work), done), watch_step(run, now));
  co_return done;
}

bool is_within(Reach reach, const Situation& now) {
  if (reach >= Reach::kEnd) return true;
  const bool cancels =
      now.step.action == volumes::Action::kCancel || now.operation.status.phase == Phase::kCancelling;
  return !now.step.needs_node() && (reach == Reach::kApi || cancels);
}

rt::Task<Result<void>> remove_repositories(const Run& run, std::string operation_uid) {
  return run.blocking(
      [path = moves_directory(run.server.options) + "/" + operation_uid] { return remove_tree(path); });
}

// A job without items makes a node delete the downloads that are no longer needed.
rt::Task<> clean_up_after(const Run& run, Operation operation) {
  std::set<std::string> nodes;
  for (const volumes::Item& item : operation.status.items)
    if (item.has_source() && nodes.insert(item.node).second)
      co_await run.on_node(item.node, {restic::NodeJob::Action::kDiscard}, {}, move_destination(run));
  (void)co_await remove_repositories(run, operation.uid);  // continue_operations() repeats it.
}

void log_end(const Operation& operation) {
  Log("node").info("a volume operation has ended", "name", operation.name, "succeeded",
                   operation.status.phase == Phase::kSucceeded, "message", operation.status.message);
  for (const volumes::Item& item : operation.status.items)
    if (!item.skipped.empty())
      Log("node").warn("a restore has skipped a volume", "of", item.subject(), "why", item.skipped);
}

// The command that watches the operation must learn of an error that belongs to no step.
rt::Task<> report_stall(const Run& run, Operation known, std::string error) {
  const auto found = co_await find_operation(run, known.name, known.uid);
  if (!found.ok() || !*found || (*found)->status.has_ended()) co_return;
  volumes::OperationStatus status = (*found)->status;
  status.is_stalled = true;
  if (status.message.empty()) status.message = std::move(error);
  (void)co_await save_status(run, **found, std::move(status));
}

// A restored store may hold a request that was carried out long ago.
rt::Task<Result<void>> plan_request(const Run& run, Operation operation, std::string started) {
  MK_CO_ASSIGN(const api::Object object,
               co_await run.server.admin.get(volumes::kOperations, api::Key("", operation.name)));
  Result<volumes::Plan> plan =
      Error(Reason::kInvalid, "it may be from before a restore of the cluster's state; create it again");
  if (api::str(object.json(), "metadata.creationTimestamp") >= started ||
      snapshots::former_cluster_ids(run.server.options.paths()).empty())
    plan = co_await make_plan(run, operation.spec);
  if (plan.ok()) co_return co_await save_status(run, operation, first_status(run, std::move(*plan)));
  // Another server may have the destination.
  const bool waits =
      operation.spec.type == OperationType::kRestore && run.server.options.backup_destinations.empty();
  co_return co_await save_status(run, operation,
                                 {waits ? Phase::kPending : Phase::kFailed, plan.error().message()});
}

// Adds a volume that v1.37.3+mk.3 has marked to its operation. The restores in place of a namespace share
// one.
void add_released(const Run& run, const api::Object& volume, std::map<std::string, Operation>& operations) {
  const Hold hold = hold_of(volume);
  const ReleasedRequest request = released_request_of(volume);
  Entry entry = entry_of(volume);
  const bool is_move = !hold.to.empty(), in_place = !is_move && hold.mode == HoldMode::kReplace;
  if (!is_move && ((!in_place && hold.mode != HoldMode::kIfMissing) ||
                   !api::record::decode_into(
                       api::parse_json(request.source, charged_data()).value_or(api::Json()), entry)))
    return;
  Operation& out = operations[in_place ? entry.ns + "/" + request.cluster : entry.volume];
  out.spec = {.type = OperationType::kRestore,
              .ns = entry.ns,
              .claim = in_place ? "" : entry.claim,
              .in_place = in_place};
  out.status.phase = Phase::kCopying;
  out.status.cluster = request.cluster.empty() ? run.server.files.cluster_id : request.cluster;
  volumes::Item& item = out.status.items.emplace_back(item_of(entry, is_move ? HoldMode::kMove : hold.mode));
  if (!is_move) return;
  out.spec.type =
      volume.annotation(api::mirror::kRecord).empty() ? OperationType::kMove : OperationType::kConvert;
  item.from = hold.from;
  out.spec.node = item.node = hold.to;
  if (!has_moved(volume)) return;
  item.stage = volumes::Stage::kSwitched;
  out.status.phase = Phase::kFinishing;
}

}  // namespace

rt::Task<Result<Operation>> drive(const Run& run, Operation operation, Reach reach) {
  bool is_cleaned_up = reach < Reach::kEnd;
  for (int conflicts = 0; !operation.status.has_ended();) {
    MK_CO_ASSIGN(const Situation now, co_await observe_operation(run, operation));
    operation = now.operation;
    if (operation.status.has_ended() || !is_within(reach, now)) break;
    const auto done = co_await perform_watched(run, now, operation);
    if (!done.ok() && run.waiting.contains(operation.uid)) break;
    // After a failure, the node of a mirrored volume has reported whether it has its copy.
    const bool may_be_outdated =
        !done.ok() && (done.error().is(Reason::kConflict) ||
                       (conflicts == 0 && now.volume && api::mirror::record_of(now.volume)));
    if (may_be_outdated && ++conflicts < kConflictsMax) continue;
    volumes::OperationStatus next =
        done.ok() ? volumes::after_success(operation, now.step, run.server.files.cluster_id)
                  : volumes::after_failure(operation, now.step, done.error().message(),
                                           reach == Reach::kEndPatiently);
    const volumes::OperationStatus& before = now.operation.status;
    const bool must_wait = !done.ok() && next.phase == before.phase &&
                           next.items[now.step.item].stage == before.items[now.step.item].stage;
    next.is_stalled = must_wait && (reach == Reach::kEnd || before.is_stalled);
    // A command returns as soon as it sees the end.
    if (next.has_ended() && !std::exchange(is_cleaned_up, true)) co_await clean_up_after(run, operation);
    // The repositories may have filled the disk of the store.
    if (!done.ok() && next.has_failed) MK_CO_TRY(co_await remove_repositories(run, operation.uid));
    const auto saved = co_await save_status(run, now.operation, next);
    if (!saved.ok() && saved.error().is(Reason::kConflict) && ++conflicts < kConflictsMax) continue;
    MK_CO_TRY(saved);
    operation.status = next;
    if (must_wait) break;
    conflicts = 0;
  }
  if (!operation.status.has_ended()) co_return operation;
  if (!is_cleaned_up) co_await clean_up_after(run, operation);
  if (reach >= Reach::kEnd) log_end(operation);
  co_return operation;
}

rt::Task<Result<void>> settle_holds(const Run& run) {
  MK_CO_ASSIGN(const auto all, co_await run.list(kVolumes));
  MK_CO_ASSIGN(const auto operations, co_await unfinished_operations(run));
  std::set<std::string, std::less<>> planned;
  for (const Operation& operation : operations)
    for (const volumes::Item& item : operation.status.items) planned.insert(item.volume);
  std::map<std::string, Operation> released;
  for (const api::Object& volume : all) {
    const Hold hold = hold_of(volume);
    if (!hold.is_active() || planned.contains(volume.name())) continue;
    if (hold.uid.empty()) {
      add_released(run, volume, released);
      continue;
    }
    const auto holder = co_await find_operation(run, hold.operation, hold.uid);
    if (holder.ok() && (!*holder || (*holder)->status.has_ended()))
      MK_CO_TRY(co_await run.update(kVolumes, with_hold(volume, volumes::ended_hold(hold))));
  }
  for (const auto& [key, each] : released) MK_CO_TRY(co_await create_operation(run, each.spec, each.status));
  co_return ok();
}

rt::Task<Result<void>> continue_operations(const Run& run, Attempt attempt) {
  MK_CO_TRY(co_await collect_operations(run));
  MK_CO_TRY(co_await settle_holds(run));
  MK_CO_ASSIGN(auto operations, co_await unfinished_operations(run));
  const auto is_requested = [&attempt](const Operation& each) {
    return attempt.requested.contains(each.uid);
  };
  std::ranges::stable_partition(operations, is_requested);
  for (const std::string& uid : names_in(moves_directory(run.server.options)))
    if (std::ranges::count(operations, uid, &Operation::uid) == 0)
      MK_CO_TRY(co_await remove_repositories(run, uid));
  Result<void> out;
  for (const Operation& operation : operations) {
    const bool is_new = operation.status.items.empty();
    if (const auto planned = is_new ? co_await plan_request(run, operation, attempt.started) : ok();
        !planned.ok())
      out = planned;
    // The error of a server that has the destination says more.
    const bool cannot_help = operation.spec.type == OperationType::kRestore &&
                             !operation.status.message.empty() && !volumes::ends_at_failure(operation) &&
                             run.server.options.backup_destinations.empty();
    const Reach reach = is_new || is_requested(operation) ? Reach::kEnd : attempt.reach;
    const auto driven = co_await drive(run, operation, cannot_help ? Reach::kApi : reach);
    if (driven.ok()) continue;
    out = driven.error();
    if (!is_new && reach == Reach::kEnd) co_await report_stall(run, operation, out.error().message());
  }
  co_return out;
}

}  // namespace mk::backup
