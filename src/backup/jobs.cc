#include "jobs.h"

#include <fmt/core.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "mk/base/log.h"
#include "mk/snapshots/places.h"
#include "move.h"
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
  MK_CO_ASSIGN(pruning.in_use, co_await pending_restores(run));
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
  co_return job_result(status.newest->entries, status.newest->number);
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

rt::Task<Result<api::Json>> restore(const Run& run, Status& status, api::Json body) {
  const auto text = [&body](std::string_view key) { return std::string(api::str(body, key)); };
  const RestoreRequest request{{api::num(body, "number"), text("until")},
                               text("namespace"),
                               text("claim"),
                               text("toNamespace"),
                               text("toClaim"),
                               api::flag(body, "inPlace"),
                               text("node")};
  run.show("the list of backups");
  MK_CO_ASSIGN(const Catalog catalog, co_await run.open_catalog());
  MK_CO_ASSIGN(auto marked, co_await mark_for_restore(run, catalog, request));
  MK_CO_ASSIGN(status.restores, co_await continue_restores(run, catalog, {request.node}));
  for (Entry& entry : marked) {
    // A released volume has the subject of the claim that has taken its claim's name.
    const auto waiting = std::ranges::find_if(status.restores, [&entry](const Entry& each) {
      return each.volume == entry.volume && (!each.volume.empty() || each.node == entry.node);
    });
    entry.error = waiting == status.restores.end() ? "" : waiting->error;
    if (waiting != status.restores.end()) entry.skipped = waiting->skipped;
  }
  std::erase_if(status.restores, [](const Entry& each) { return each.error.empty(); });
  co_return job_result(std::move(marked));
}

rt::Task<Result<void>> follow_move(const Run& run, Status& status, std::string volume) {
  const auto moved = co_await continue_move(run, volume);
  status.move_errors.erase(volume);
  if (std::ranges::count(recorded_moves(run.server.options), volume) > 0)
    status.move_errors[volume] = error_text(moved);
  co_return moved;
}

}  // namespace

bool is_job_verb(std::string_view verb) {
  return verb == "now" || verb == "check" || verb == "delete" || verb == "restore" || verb == "move";
}

rt::Task<Result<api::Json>> run_requested_job(const Run& run, Status& status, std::string verb,
                                              api::Json request) {
  if (verb == "now") co_return co_await back_up(run, status, false);
  if (verb == "check") co_return co_await check(run, status, true);
  if (verb == "restore") co_return co_await restore(run, status, std::move(request));
  if (verb == "move") {
    const api::Key claim(std::string(api::str(request, "namespace")),
                         std::string(api::str(request, "claim")));
    MK_CO_ASSIGN(const std::string volume,
                 co_await begin_move(run, claim, std::string(api::str(request, "node")),
                                     api::flag(request, "mirrored")));
    MK_CO_TRY(co_await follow_move(run, status, volume));
    co_return job_result({});
  }
  MK_CO_TRY(check_not_copy(run));
  if (api::num(request, "number") < 1) co_return Error(Reason::kInvalid, "a backup is deleted by its number");
  MK_CO_ASSIGN(const Catalog catalog, co_await run.open_catalog());
  MK_CO_TRY(co_await newest_backup(run, catalog));  // refuses another cluster's backups
  MK_CO_TRY(co_await prune(run, catalog, api::num(request, "number")));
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

rt::Task<Result<api::Json>> run_pending_jobs(const Run& run, Status& status, std::string replaced_node) {
  for (const std::string& volume : recorded_moves(run.server.options))
    if (const auto moved = co_await follow_move(run, status, volume);
        !moved.ok() && !status.move_errors.contains(volume))
      kLog.warn("an interrupted move has failed", "volume", volume, "error", moved.error().message());
  MK_CO_TRY(co_await spread_cancellations(run));
  MK_CO_ASSIGN(auto pending, co_await pending_restores(run));
  if (pending.empty()) {
    status.restores.clear();
    co_return job_result({});
  }
  if (const auto catalog = co_await run.open_catalog(); catalog.ok()) {
    MK_CO_ASSIGN(pending, co_await continue_restores(run, *catalog, {replaced_node}));
    for (const Entry& entry : pending)
      if (!entry.skipped.empty())
        Log("node").warn("a restore has skipped a volume", "of", entry.subject(), "why", entry.skipped);
    std::erase_if(pending, [](const Entry& each) { return each.error.empty(); });
  } else {
    for (Entry& entry : pending) entry.error = catalog.error().message();
  }
  status.restores = std::move(pending);
  co_return job_result({});
}

}  // namespace mk::backup
