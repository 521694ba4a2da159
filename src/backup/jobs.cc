#include "jobs.h"

#include <fmt/core.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "mk/api/record.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/backup/operation_result.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "operations/adoption.h"
#include "operations/operation_steps.h"
#include "operations/planning.h"
#include "operations/restore.h"
#include "restoring/namespace_restore.h"
#include "saving/pruning.h"
#include "saving/repair.h"
#include "saving/sample.h"
#include "saving/save.h"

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
  const std::vector<api::Json> items = summarize_entries(std::move(entries));
  api::JsonObject out{{"items", api::record::encode(items)}};
  if (number > 0) out["number"] = number;
  return out;
}

Result<void> check_not_copy(const Run& run) {
  if (!run.server.options.is_copy) return ok();
  return Error(Reason::kConflict,
               "this is a trial cluster, so it does not change the backups of its original");
}

void note_newest(DestinationStatus& status, const Ledger& ledger) {
  status.newest = ledger.manifests.empty() ? std::nullopt : std::optional(ledger.manifests.back());
}

rt::Task<Result<void>> try_backup(const Run& run, DestinationStatus& status, bool only_if_due,
                                  const Status& all) {
  MK_CO_ASSIGN(Ledger ledger, co_await open_ledger(run, status.address));
  const api::Seconds now{std::chrono::seconds(run.server.process.now_seconds())};
  if (!ledger.manifests.empty()) {
    const Manifest& previous = ledger.manifests.back();
    note_newest(status, ledger);
    // A backup from the future has a wrong time, and does not count.
    if (only_if_due && previous.time <= run.now() && all.due(status, 1, now) > now &&
        !ledger.record.has_new_damage())
      co_return co_await save_record(run, ledger.record);
  }
  const auto saved = co_await save_backup(run, ledger);
  co_await mark_damage(run, ledger);
  if (saved.ok()) {
    note_newest(status, ledger);
    kLog.info("made a backup", "number", saved->number, "destination", status.address);
  } else {
    if (!ledger.listing.repositories.empty())
      (void)co_await save_record(run, ledger.record);  // That error says more.
    co_return saved.error();
  }
  const auto pruned = co_await prune(run, ledger, {});
  // The lock of a machine that was switched off during a job expires after half an hour.
  if (!pruned.ok() && pruned.error().is(Reason::kConflict))
    kLog.info("a locked repository is pruned after the next backup", "why", pruned.error().message());
  else
    status.prune_error = error_text(pruned);
  co_return ok();
}

rt::Task<Result<api::Json>> back_up(const Run& run, DestinationStatus& status, bool only_if_due,
                                    const Status& all) {
  MK_CO_TRY(check_not_copy(run));
  const auto done = co_await try_backup(run, status, only_if_due, all);
  status.backup_error = error_text(done);
  MK_CO_TRY(done);
  api::Json out = job_result(status.newest->entries, status.newest->number);
  api::set(out, "omitted", api::record::encode(status.newest->omitted));
  api::set(out, "unsaved", api::record::encode(status.newest->unsaved));
  api::set(out, "notes", api::texts(status.newest->risks));
  co_return out;
}

// The result is that of the first destination that has got a backup. With several, `destinations` has each
// one's result or error.
rt::Task<Result<api::Json>> back_up_everywhere(const Run& run, Status& status, Request& request) {
  std::optional<Result<api::Json>> out;
  api::JsonArray all;
  for (DestinationStatus& destination : status.destinations) {
    const auto result = co_await back_up(run, destination, false, status);
    all.push_back(result.ok() ? *result : api::JsonObject{{"error", result.error().message()}});
    api::set(all.back(), "destination", api::text(destination.address));
    if (!out || (!out->ok() && result.ok())) out = result;
  }
  if (all.size() > 1 && out->ok()) api::set(**out, "destinations", std::move(all));
  for (const DestinationRecord& record : (co_await read_records(run, true)).value_or(status.records))
    if (const std::string problems = describe_problems(record); !problems.empty())
      request.notes.push_back(problems);
  co_return *out;
}

// A volume does not count as saved while each destination has it in a damaged repository.
rt::Task<> annotate_damage(const Run& run) {
  constexpr std::string_view kDamaged = "its backup is damaged; see `mk doctor`";
  auto records = co_await read_records(run, false);
  if (!records.ok()) co_return;
  std::erase_if(*records, [](const DestinationRecord& each) { return each.backups.empty(); });
  const auto volumes = (co_await run.list(api::volume::kVolumes)).value_or(std::vector<api::Object>());
  for (const api::Object& volume : volumes) {
    std::size_t damaged = 0;
    bool is_sound = true;  // Only a backup shows that a retired repository has a successor.
    for (const DestinationRecord& record : *records)
      for (const Damage& each : record.damage)
        if (first_generation(each.repository).ends_with(volume.uid())) {
          is_sound = false;
          damaged += each.is_retired ? 0 : 1;
        }
    const bool is_damaged = !is_sound && damaged == records->size();
    const std::map<std::string_view, std::string> change{
        {api::volume::kNotSaved, std::string(is_damaged ? kDamaged : "")}};
    const std::string_view noted = volume.annotation(api::volume::kNotSaved);
    if ((is_damaged && noted.empty()) || (is_sound && noted == kDamaged))
      (void)co_await run.annotate(volume, change);
  }
}

// The record has the damage, so the status keeps only the other failures.
rt::Task<Result<void>> check(const Run& run, DestinationStatus& status, bool reads_all) {
  auto ledger = co_await open_ledger(run, status.address);
  Result<void> checked = ledger.ok() ? ok() : ledger.error();
  if (ledger.ok() && ledger->listing.repositories.empty())
    checked = Error(Reason::kNotFound, status.address + " holds no backup");
  const std::string part =
      reads_all ? kAllData : fmt::format("{}/{}", status.checks % kCheckParts + 1, kCheckParts);
  if (checked.ok()) checked = co_await check_destination(run, *ledger, part);
  if (checked.ok() && !ledger->manifests.empty())
    checked = co_await check_sample(run, *ledger, status.checks);
  if (ledger.ok()) co_await mark_damage(run, *ledger);
  if (ledger.ok()) co_await annotate_damage(run);
  status.check_error = error_text(checked);
  if (checked.ok() || reads_all) status.checked = run.now();
  MK_CO_TRY(checked);
  ++status.checks;
  if (const std::string problems = describe_problems(ledger->record); !problems.empty())
    co_return Error(Reason::kInvalid, problems);
  co_return ok();
}

rt::Task<Result<api::Json>> check_everywhere(const Run& run, Status& status, Request& request) {
  std::vector<std::string> errors;
  for (DestinationStatus& destination : status.destinations)
    if (const auto checked = co_await check(run, destination, true); !checked.ok())
      errors.push_back((status.destinations.size() > 1 ? destination.address + ": " : "") +
                       checked.error().message());
  if (!errors.empty()) co_return Error(Reason::kInternalError, join(errors, "; "));
  for (const DestinationRecord& record : (co_await read_records(run, true)).value_or(status.records))
    for (const Damage& each : record.damage)
      request.notes.push_back(record.address + ": " + describe_damage(each));
  api::Json out = job_result({});
  if (!request.notes.empty()) api::set(out, "exception", ", except for the damage that was accepted");
  co_return out;
}

// Backups of earlier releases may have one number in two destinations.
rt::Task<Result<api::Json>> delete_backup(const Run& run, Status& status, std::int64_t number,
                                          bool is_foreign) {
  if (number < 1) co_return Error(Reason::kInvalid, "a backup is deleted by its number");
  std::optional<Ledger> found;
  Error failure(Reason::kNotFound, fmt::format("there is no backup {}; `mk backup list` shows them", number));
  for (const DestinationStatus& destination : status.destinations) {
    auto ledger = co_await open_ledger(run, destination.address);
    if (!ledger.ok()) failure = ledger.error();
    if (!ledger.ok()) continue;
    const auto is_known = [number](const KnownBackup& each) {
      return each.number == number && !each.is_foreign;
    };
    const bool has_foreign = std::ranges::count(ledger->listing.foreign, number, &Listed::number) > 0;
    const bool has_own = std::ranges::any_of(ledger->record.backups, is_known) ||
                         std::ranges::count(ledger->listing.backups, number, &Listed::number) > 0;
    if (has_foreign && !is_foreign)
      failure =
          Error(Reason::kConflict, fmt::format("backup {} is of another line; --foreign deletes it", number));
    if (!(is_foreign ? has_foreign : has_own)) continue;
    if (found)
      co_return Error(
          Reason::kConflict,
          fmt::format("two destinations have a backup {}; delete it on a server that has only one of them",
                      number));
    found = std::move(*ledger);
  }
  if (!found) co_return failure;
  const auto pruned = co_await prune(run, *found, {.number = number, .is_foreign = is_foreign});
  note_newest(*std::ranges::find(status.destinations, found->record.address, &DestinationStatus::address),
              *found);
  MK_CO_TRY(pruned);
  MK_CO_ASSIGN(const auto records, co_await read_records(run, false));
  if (std::ranges::any_of(records, [](const DestinationRecord& each) { return !each.backups.empty(); }))
    co_return job_result({});
  MK_CO_ASSIGN(const auto volumes, co_await run.list(api::volume::kVolumes));
  const std::map<std::string_view, std::string> unsaved{{api::volume::kNotSaved, "all backups were deleted"}};
  for (const api::Object& volume : volumes)
    if (!volume.annotation(api::volume::kLastBackup).empty()) (void)co_await run.annotate(volume, unsaved);
  co_return job_result({});
}

rt::Task<Result<api::Json>> accept_losses(const Run& run, Status& status, Request& request) {
  std::size_t failures = 0;
  std::vector<std::string> accepted;
  for (const DestinationStatus& destination : status.destinations) {
    const auto lost = co_await accept_loss(run, destination.address);
    if (lost.ok()) {
      accepted.insert(accepted.end(), lost->begin(), lost->end());
      continue;
    }
    if (++failures == status.destinations.size()) co_return lost.error();
    request.notes.push_back(destination.address + " is left as it is: " + lost.error().message());
  }
  co_return api::Json(api::JsonObject{{"accepted", api::texts(accepted)}});
}

Result<void> begin_request(Request& request) {
  if (request.is_withdrawn) return Error(Reason::kConflict, "the request was withdrawn");
  request.has_begun = true;
  return ok();
}

// The stall of an earlier attempt is no answer to this request.
rt::Task<Result<api::Json>> hand_to_controller(const Run& run, Request& request,
                                               std::vector<Operation> operations, std::vector<Entry> others) {
  StartedOperations out{.items = summarize_entries(std::move(others))};
  for (const Operation& each : operations) {
    out.operations.push_back(each.name);
    if (!each.status.has_ended()) request.requested.insert(each.uid);
    volumes::OperationStatus status = each.status;
    if (std::exchange(status.is_stalled, false))
      MK_CO_TRY(co_await save_status(run, each, std::move(status)));
  }
  request.operations = out.operations;
  co_return api::record::encode(out);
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
  co_return co_await hand_to_controller(run, request, std::move(missing.operations),
                                        std::move(missing.entries));
}

// `joined` were unfinished when the request came. A script that moves a pod's claims one by one finds that
// the first command has moved the others too.
rt::Task<Result<std::vector<Operation>>> earlier_operations(const Run& run, volumes::OperationSpec spec,
                                                            std::vector<std::string> joined) {
  MK_CO_ASSIGN(const auto all, co_await run.list(volumes::kOperations));
  for (const api::Object& each : all) {
    const Operation other = volumes::read_operation(each).value_or(Operation());
    if (std::ranges::count(joined, other.name) > 0 && !other.is_deleted) co_return std::vector{other};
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
  MK_CO_TRY(co_await settle_holds(run));
  if (spec.type == kRestore && !spec.node.empty())
    co_return co_await restore_node(run, status, request, spec);
  MK_CO_ASSIGN(auto operations, co_await earlier_operations(run, spec, request.operations));
  if (!operations.empty() && !request.is_dry_run) {
    MK_CO_TRY(begin_request(request));
    co_return co_await hand_to_controller(run, request, std::move(operations), {});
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
  std::vector<Entry> missing;
  missing.reserve(plan.missing.size());
  for (const volumes::Item& item : plan.missing) missing.push_back(entry_of(item));
  co_return co_await hand_to_controller(run, request, std::move(operations), std::move(missing));
}

}  // namespace

bool is_job_verb(std::string_view verb) {
  return verb == "now" || verb == "check" || verb == "delete" || verb == "accept-loss" ||
         is_volume_verb(verb);
}

bool is_volume_verb(std::string_view verb) {
  return verb == kOperationVerb || verb == "adopt" || verb == "examine" || verb == kRestoreObjectsVerb;
}

rt::Task<Result<api::Json>> run_requested_job(const Run& run, Status& status, Request& request) {
  if (request.verb == kRestoreObjectsVerb) co_return co_await restore_namespace(run, request);
  if (request.verb == "adopt") co_return co_await adopt_directory(run, request);
  if (request.verb == "examine") co_return co_await examine_path(run, request);
  if (request.verb == kOperationVerb) co_return co_await operate_on_volumes(run, status, request);
  MK_CO_TRY(begin_request(request));
  MK_CO_TRY(check_backups_on(run.server.options));
  if (request.verb == "now") co_return co_await back_up_everywhere(run, status, request);
  if (request.verb == "check") co_return co_await check_everywhere(run, status, request);
  MK_CO_TRY(check_not_copy(run));
  if (request.verb == "accept-loss") co_return co_await accept_losses(run, status, request);
  // The number has another field, so that a server that knows no lines deletes nothing.
  if (const std::int64_t foreign = api::num(request.body, "foreign"); foreign != 0)
    co_return co_await delete_backup(run, status, foreign, true);
  co_return co_await delete_backup(run, status, api::num(request.body, "number"), false);
}

rt::Task<Result<api::Json>> run_scheduled_job(const Run& run, Status& status,
                                              DestinationStatus& destination) {
  MK_CO_ASSIGN(api::Json result, co_await back_up(run, destination, true, status));
  const auto checked = rt::parse_time(destination.checked);
  const rt::WallTime now = run.server.process.clock->now();
  // The status has the check's result.
  if (!checked || *checked > now || now - *checked >= kCheckInterval || !destination.check_error.empty())
    (void)co_await check(run, destination, false);
  co_return result;
}

rt::Task<Result<api::Json>> run_pending_jobs(const Run& run, Status& status, Attempt attempt) {
  status.images = co_await continue_images(run);  // first, so that pods find their images
  const auto continued = co_await continue_operations(run, std::move(attempt));
  status.unreached = run.unreached;
  const auto restored = co_await continue_namespace_restores(run);
  MK_CO_TRY(continued);
  MK_CO_TRY(restored);
  co_return job_result({});
}

}  // namespace mk::backup
