#include "mk/snapshots/store_recovery.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/base/advice.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/instance/key_copies.h"
#include "mk/instance/server_files.h"
#include "mk/quorum/reset.h"
#include "mk/snapshots/places.h"
#include "mk/snapshots/reset.h"
#include "mk/snapshots/snapshot_file.h"

namespace mk::snapshots {
namespace {

constexpr Log kLog("node");
constexpr std::size_t kDamagedKept = 3;

struct RestorePoint {
  std::string snapshot;  // a path; empty: the intact part of the store
  std::string loss;
};

// The one that loses least is first.
std::vector<RestorePoint> find_restore_points(const instance::Options& options) {
  const auto disk = store::make_real_disk();
  const std::string cluster(trim(read_file(options.paths().cluster_id()).value_or("")));
  const std::uint64_t intact = quorum::salvageable_index(*disk, instance::store_dir(options), cluster);
  std::vector<std::pair<SnapshotFacts, std::string>> snapshots;
  const std::string folder = Places::local(options).folder();
  for (const auto& name : names_in(folder)) {
    const std::string path = folder + "/" + name;
    const auto facts = read_snapshot_facts(*disk, path);
    // A reset changes the cluster's id, and log indexes from before it cannot be compared.
    if (facts.ok() && (intact == 0 || (facts->cluster == cluster && facts->index > intact)))
      snapshots.emplace_back(*facts, path);
  }
  std::sort(snapshots.begin(), snapshots.end(),
            [](const auto& a, const auto& b) { return a.first.revision > b.first.revision; });
  std::vector<RestorePoint> out;
  out.reserve(snapshots.size() + 1);
  for (const auto& [facts, path] : snapshots)
    out.push_back({path, fmt::format("every change since {} (log entry {})", facts.created, facts.index)});
  if (intact > 0) out.push_back({"", fmt::format("every change after log entry {}", intact)});
  return out;
}

rt::Task<Result<void>> restore_or_advise(instance::Process& process, instance::Options options,
                                         std::string damage) {
  // A restore beside running servers would split the cluster in two.
  const instance::DataDirectory paths = options.paths();
  if (file_exists(paths.rebuilding_mark()) ||
      (file_exists(paths.joined_mark()) && !file_exists(paths.store_members())))
    co_return Error(Reason::kInternalError,
                    damage +
                        ". The cluster has other servers: run `mk members remove` on one "
                        "of them. " +
                        advice::rejoin());
  const auto points = find_restore_points(options);
  if (points.empty())
    co_return Error(Reason::kInternalError, damage +
                                                ". This machine has no snapshot: run `mk snapshot restore` "
                                                "with one from elsewhere, or run `mk leave` and delete " +
                                                options.write_kubeconfig + " to start an empty cluster");
  if (!options.auto_restore) {
    const RestorePoint& best = points.front();
    std::string command =
        best.snapshot.empty() ? "mk server --cluster-reset" : "mk snapshot restore " + best.snapshot;
    if (options.data_dir != instance::Options().data_dir) command += " --data-dir " + options.data_dir;
    co_return Error(
        Reason::kInternalError,
        fmt::format(
            "{}. Continuing would lose {}. To accept that, stop mk and run `{}`, or set --auto-restore",
            damage, best.loss, command));
  }
  Result<void> restored;
  for (const RestorePoint& point : points) {
    kLog.error("restoring the store because of --auto-restore", "damage", damage, "lost", point.loss);
    options.cluster_reset_restore_path = point.snapshot;
    restored = co_await reset_server(process, options);
    // Only a snapshot that is damaged, or sealed with an earlier token, is a reason to lose more.
    if (restored.ok() || !(restored.error().is(Reason::kInvalid) || restored.error().is(Reason::kForbidden)))
      break;
  }
  co_return restored;
}

// A first start that was interrupted has ids and no store either, but none of these files. Earlier releases
// wrote no mark; they wrote the last two files once their store had a quorum.
bool had_store(const instance::DataDirectory& paths) {
  return file_exists(paths.store_mark()) || file_exists(paths.store_members()) ||
         file_exists(paths.admin_kubeconfig()) || file_exists(paths.join_url());
}

// Without its list of servers, this one cannot tell whether others run. It must neither create a cluster,
// vote, nor follow --auto-restore.
Result<void> check_store_not_lost(const instance::Options& options) {
  const instance::DataDirectory paths = options.paths();
  const std::string cluster(trim(read_file(paths.cluster_id()).value_or("")));
  if (!had_store(paths) || !quorum::is_store_missing(*store::make_real_disk(), paths.store(), cluster))
    return ok();
  return Error(
      Reason::kInternalError,
      fmt::format("this server has lost its store {} and its list of servers. If the cluster has other "
                  "servers, run `mk members remove {}` on one of them. {}. If this was the only server, run "
                  "`mk snapshot restore`, or run `mk leave` and delete {} to start an empty cluster",
                  paths.store(), trim(read_file(paths.server_id()).value_or("ID")), advice::rejoin(),
                  options.write_kubeconfig));
}

void mark_store_created(const instance::DataDirectory& paths) {
  const auto kept = instance::keep_file(paths.store_mark(),
                                        "This server has had a store, and never creates another.\n", 0600);
  if (!kept.ok()) kLog.warn("cannot record that the store exists", "error", kept.error().message());
}

void prune_damaged(const std::string& dir) {
  auto names = names_in(dir);
  std::sort(names.begin(), names.end());
  for (std::size_t i = 0; i + kDamagedKept < names.size(); ++i)
    if (const auto removed = remove_tree(dir + "/" + names[i]); !removed.ok())
      kLog.warn("cannot delete old damaged files", "error", removed.error().message());
}

}  // namespace

rt::Task<Result<void>> open_or_restore(instance::Process& process, const instance::Options& options,
                                       std::function<Result<void>()> open) {
  MK_CO_TRY(check_not_half_reset(options));
  MK_CO_TRY(instance::require_key_files(options.data_dir));
  MK_CO_TRY(check_store_not_lost(options));
  auto opened = open();
  if (!opened.ok() && opened.error().is(Failure::kCorruption)) {
    opened = co_await restore_or_advise(process, options, opened.error().message());
    if (opened.ok()) opened = open();
  }
  if (opened.ok()) note_store_opened(options.paths());
  if (!opened.ok()) prune_damaged(options.paths().damaged());
  co_return opened;
}

void note_store_opened(const instance::DataDirectory& paths) {
  mark_store_created(paths);
  prune_damaged(paths.damaged());
}

}  // namespace mk::snapshots
