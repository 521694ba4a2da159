#include "mk/snapshots/keeper.h"

#include <sys/stat.h>

#include <algorithm>

#include "authentication.h"
#include "damage_report.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/sys.h"
#include "mk/base/version.h"
#include "mk/instance/cluster_secrets.h"
#include "mk/instance/health_notes.h"
#include "mk/quorum/reset.h"
#include "mk/store/state_machine.h"
#include "save_request.h"

namespace mk::snapshots {
namespace {

constexpr Log kLog("node");
constexpr auto kCopyAgain = std::chrono::seconds(1);
constexpr int kCopyTries = 60;

Result<void> clear(store::Disk& disk, const std::string& dir) {
  MK_TRY(disk.make_dirs(dir));
  MK_ASSIGN(const auto names, disk.list(dir));
  for (const auto& name : names) MK_TRY(disk.remove(dir + "/" + name));
  return ok();
}

// A file name, also in a bucket and a URL.
bool is_kind(std::string_view kind) {
  return !kind.empty() && kind.size() <= 100 && kind[0] != '.' &&
         kind.find_first_not_of(kNameCharacters) == std::string_view::npos;
}

}  // namespace

std::optional<std::string> overdue_since(const instance::Options& options, std::int64_t now) {
  const auto schedule = api::CronSchedule::parse(options.snapshot_schedule_cron);
  struct stat created {};
  if (options.disable_snapshots || !schedule.ok() || sys::stat(options.paths().server_id(), &created) != 0)
    return std::nullopt;
  std::string newest;
  if (const auto all = Places::local(options).here(); all.ok())
    for (const Snapshot& each : *all)
      if (each.problem.empty()) newest = std::max(newest, each.created);
  const auto saved = rt::parse_time(newest);
  const auto due =
      schedule->next(api::Seconds(std::chrono::seconds(saved ? rt::unix_seconds(*saved) : created.st_mtime)),
                     api::TimeZone::local(), 2);
  if (!due || *due >= api::Seconds(std::chrono::seconds(now))) return std::nullopt;
  return newest;
}

SnapshotKeeper::SnapshotKeeper(instance::Process& process, const instance::Options& options,
                               const instance::ServerFiles& files, quorum::ReplicatedStore& store)
    : process_(process), options_(options), files_(files), store_(store), group_(process.loop.executor()) {}

Result<void> SnapshotKeeper::start() {
  if (options_.disable_snapshots || options_.snapshot_schedule_cron.empty()) return ok();
  auto schedule = api::CronSchedule::parse(options_.snapshot_schedule_cron);
  if (!schedule.ok()) return std::move(schedule).error().wrap("--snapshot-schedule-cron");
  group_.spawn("scheduled snapshots", follow_schedule(std::move(schedule).value()));
  group_.spawn("a missed snapshot", catch_up());
  return ok();
}

void SnapshotKeeper::report_to(client::Client& admin) {
  admin_ = &admin;
  uploader_.use_client(admin);
  if (!options_.is_copy) group_.spawn("upload snapshots", uploader_.run());
  // A restored cluster is the one that the operator chose, and a server that joined has created none.
  if (!quorum::was_reset(store_.revision()) && !files_.joined)
    group_.spawn("look for another cluster's snapshots", uploader_.look_for_predecessor());
  if (file_exists(options_.paths().damaged())) group_.spawn("withdraw a damage report", withdraw_report());
}

// The start has verified the state. If this write fails, the next good snapshot repeats it.
rt::Task<> SnapshotKeeper::withdraw_report() {
  (void)co_await report_damage(*admin_, std::to_string(files_.server_id), std::nullopt);
}

rt::Task<> SnapshotKeeper::stop() {
  uploader_.abort_transfers();
  co_await group_.stop();
}

rt::Task<> SnapshotKeeper::follow_schedule(api::CronSchedule schedule) {
  const api::TimeZone zone = api::TimeZone::local();
  for (;;) {
    const api::Seconds now{std::chrono::seconds(process_.now_seconds())};
    const auto next = schedule.next(now, zone);
    if (!next) co_return;
    // In steps, so that a clock that was set is noticed.
    const auto left = *next - now;
    co_await process_.clock->sleep_for(std::min<rt::Duration>(left, std::chrono::minutes(10)));
    if (left > std::chrono::minutes(10)) continue;
    co_await save_scheduled();
  }
}

// A machine that is off at the scheduled times would never save one. The pods get a minute to start first.
rt::Task<> SnapshotKeeper::catch_up() {
  co_await process_.clock->sleep_for(std::chrono::minutes(1));
  auto check = [options = options_, now = process_.now_seconds()] {
    return overdue_since(options, now).has_value();
  };
  if (co_await process_.pool.run(std::move(check))) co_await save_scheduled();
}

rt::Task<> SnapshotKeeper::save_scheduled() {
  const auto saved = co_await save(options_.snapshot_name, options_, StateForm::kEncrypted);
  if (!saved.ok()) kLog.error("cannot save a snapshot", "error", saved.error().message());
  if (!saved.ok()) instance::set_health_note(instance::HealthNote::kSnapshot, saved.error().message());
  // The uploader reports its own failures.
  if (saved.ok() && options_.s3.on && !options_.is_copy)
    (void)co_await uploader_.upload(options_, saved->name);
}

rt::Task<Result<api::Json>> SnapshotKeeper::operate(apiserver::OperationCall call) {
  if (call.method != "POST" || !call.rest.empty())
    co_return Error(Reason::kMethodNotAllowed, "a snapshot is saved with POST");
  instance::Options options = options_;
  std::string kind = read_save_request(call.body, options);
  MK_CO_ASSIGN(Snapshot saved, co_await save(std::move(kind), options, StateForm::kEncrypted));
  if (options.s3.on && !options_.is_copy) {
    auto sent = co_await uploader_.upload(std::move(options), saved.name);
    if (!sent.ok())
      co_return std::move(sent).error().wrap("the snapshot is at " + saved.location +
                                             ", but not in the bucket");
    saved.location = *sent;
  }
  api::JsonObject out;
  out["name"] = api::text(saved.name);
  out["size"] = saved.size;
  out["created"] = api::text(saved.created);
  out["location"] = api::text(saved.location);
  co_return api::Json(std::move(out));
}

rt::Task<Result<Snapshot>> SnapshotKeeper::save(std::string kind, instance::Options options, StateForm form) {
  if (!is_kind(kind))
    co_return Error(Reason::kInvalid, "a snapshot's name has letters, digits, \"-\", \"_\" and \".\" only");
  while (saving_) co_await free_.wait();
  saving_ = true;
  const auto end = [](SnapshotKeeper* keeper) {  // also when this task is cancelled
    keeper->saving_ = false;
    keeper->free_.notify_all();
  };
  const std::unique_ptr<SnapshotKeeper, decltype(end)> turn(this, end);

  const Places places = Places::local(options);
  // The readable copy stays in the data directory, because others may read the disk of --snapshot-dir.
  instance::Options in_data_directory = options;
  in_data_directory.snapshot_dir.clear();
  const Places staging = form == StateForm::kEncrypted ? Places::local(in_data_directory) : places;
  const std::string copy = staging.scratch() + "/state.db";
  const auto reserve = [this, store = instance::store_dir(options_)](const Places& each) {
    return process_.pool.run([each, store] { return make_room(each, store); });
  };
  MK_CO_ASSIGN(const auto room, co_await reserve(places));
  std::shared_ptr<DiskGrant> room_of_copy;
  if (form == StateForm::kEncrypted) {
    MK_CO_ASSIGN(room_of_copy, co_await reserve(staging));
  }
  auto copied = co_await copy_state(copy);
  if (copied.ok()) {
    auto verified = co_await verify(places, copy);
    if (!verified.ok()) copied = std::move(verified).error();
  }
  if (!copied.ok()) {
    const auto clean = [staging] { return clear(staging.disk(), staging.scratch()); };
    (void)co_await process_.pool.run(clean);
    co_return std::move(copied).error().wrap("no snapshot was saved in " + places.folder());
  }
  const std::string token = files_.token;
  Job job{places,
          {},
          std::move(kind),
          protect_snapshot(form, instance::share_secrets(files_, options_), token),
          0};
  // What somebody has asked for goes when somebody says so.
  if (job.kind == options_.snapshot_name) job.keep = static_cast<std::size_t>(options.snapshot_retention);
  job.facts.cluster = files_.cluster_id;
  job.facts.node = node_name_of(options_);
  job.facts.version = kVersion;
  job.facts.index = copied->applied.index;
  job.facts.revision = copied->applied.revision;
  job.facts.compressed = options.snapshot_compress;
  const auto work = [job, copy, now = process_.now_seconds()] { return finish(job, copy, now); };
  MK_CO_ASSIGN(Snapshot saved, co_await process_.pool.run(work));
  if (options.snapshot_dir == options_.snapshot_dir) {  // that of a backup is not kept here
    instance::set_health_note(instance::HealthNote::kSnapshot, "");
    if (token == files_.token) (void)remove_tree(options_.paths().token_changed_mark());
  }
  kLog.info("saved a snapshot", "name", saved.name, "bytes", saved.size, "revision", job.facts.revision);
  co_return saved;
}

// The store may just be making one for a server that fell behind.
rt::Task<Result<store::SnapshotFile>> SnapshotKeeper::copy_state(std::string path) {
  for (int left = kCopyTries;; --left) {
    auto copied = co_await store_.save_snapshot(path);
    if (copied.ok() || !copied.error().is(Reason::kConflict) || left == 0) co_return copied;
    co_await process_.clock->sleep_for(kCopyAgain);
  }
}

// The copy is made page by page, so it has any damage that the server's own file has.
rt::Task<Result<void>> SnapshotKeeper::verify(Places places, std::string copy) {
  auto check = [places, copy] { return store::verify_state_file(places.disk(), copy); };
  const auto verified = co_await process_.pool.run(std::move(check));
  std::optional<std::string> damage;
  if (!verified.ok()) {
    damage = "the copy of " + instance::store_dir(options_) + "/state.db on " + node_name_of(options_) +
             " failed verification: " + verified.error().message();
    kLog.error("this server's state is damaged; restart mk to repair it; older snapshots are kept", "why",
               *damage);
  }
  if (admin_ != nullptr) {
    const auto reported = co_await report_damage(*admin_, std::to_string(files_.server_id), damage);
    if (!reported.ok())
      kLog.warn("cannot publish the result of a snapshot's verification", "error",
                reported.error().message());
  }
  if (!damage) co_return ok();
  co_return Error(Reason::kInternalError,
                  *damage + "; older snapshots are kept, see \"A damaged state\" in docs/backup.md");
}

Result<std::shared_ptr<DiskGrant>> SnapshotKeeper::make_room(const Places& places, const std::string& store) {
  store::Disk& disk = places.disk();
  if (auto made = clear(disk, places.scratch()); !made.ok())
    return std::move(made).error().wrap("cannot use --snapshot-dir");
  MK_ASSIGN(const std::uint64_t size, instance::state_size(store));
  auto room = std::make_shared<DiskGrant>(places.folder(), Reserve::kStore, "the snapshot");
  const auto granted = room->request(static_cast<std::int64_t>(size));
  if (granted.ok()) return room;
  return Error(Reason::kServiceUnavailable,
               "no snapshot was saved: " + granted.error().message() + "; free some space");
}

Result<Snapshot> SnapshotKeeper::finish(Job job, const std::string& copy, std::int64_t now) {
  const Places& places = job.places;
  store::Disk& disk = places.disk();
  sys::chmod(copy, 0600);  // SQLite makes its files readable
  job.facts.created = rt::format_time(rt::WallTime(std::chrono::seconds(now)));
  const std::string prefix = job.kind + "-" + job.facts.node + "-";
  std::string path;
  for (bool taken = true; taken; ++now) {
    path = places.folder() + "/" + prefix + std::to_string(now);
    MK_ASSIGN(taken, disk.exists(path));
  }
  if (auto written =
          write_snapshot(disk, copy, places.scratch() + "/encoded", path, job.facts, job.protection);
      !written.ok())
    return std::move(written).error().wrap("no snapshot was saved in " + places.folder());
  Snapshot out;
  out.name = path.substr(places.folder().size() + 1);
  out.created = job.facts.created;
  out.location = "file://" + path;
  MK_ASSIGN(const auto file, disk.open(path, store::Disk::Open::kExisting));
  MK_ASSIGN(out.size, file->size());
  if (job.keep == 0) return out;
  const auto pruned = places.prune(places.here(), prefix, job.keep, out.name);
  if (!pruned.ok()) kLog.warn("cannot delete old snapshots", "error", pruned.error().message());
  return out;
}

}  // namespace mk::snapshots
