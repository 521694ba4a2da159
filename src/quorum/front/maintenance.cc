#include "front/maintenance.h"

#include <algorithm>

#include "log/salvage.h"
#include "mk/base/log.h"
#include "mk/quorum/health.h"
#include "mk/quorum/room.h"
#include "raft/pending.h"

namespace mk::quorum {
namespace {

constexpr mk::Log kLog("quorum");
constexpr auto kFirstCheck = std::chrono::minutes(10), kCheckEvery = std::chrono::minutes(6 * 60);
constexpr auto kCheckPause = std::chrono::milliseconds(100);
constexpr std::size_t kCheckRows = 64;  // between two pauses
constexpr auto kProbeEvery = std::chrono::seconds(5);
constexpr std::uint64_t kFreeForCopies = 64 << 20;
constexpr std::size_t kSmallUpdate = 64 << 10;
constexpr std::size_t kTrimEvery = 8 << 20;  // bytes of log entries
// How long a few changes may be in the log alone: until they are in memory's state, and in its file.
constexpr auto kApplyEvery = std::chrono::minutes(5);
constexpr int kAppliesToCheckpoint = 12;

std::uint64_t log_bytes(const StoreFiles& files) {
  const std::string dir = files.log().dir;
  std::uint64_t sum = 0;
  for (const auto& name : files.disk.list(dir).value_or(std::vector<std::string>()))
    if (sequence_of(name) != 0) sum += files.size(dir + "/" + name);
  return sum;
}

bool has_room_for_copy(const StoreFiles& files) {
  return files.disk.free_bytes(files.dir).value_or(0) >= files.size(files.state()) + kFreeForCopies;
}

}  // namespace

Maintenance::Maintenance(const Doors& doors, const Options& options, store::StateMachine& machine,
                         std::unique_ptr<store::Worker> worker, rt::Group& tasks, Hooks hooks)
    : clock_(doors.clock),
      options_(options),
      files_{doors.disk, options.dir, options.cluster},
      machine_(machine),
      worker_(std::move(worker)),
      tasks_(tasks),
      hooks_(std::move(hooks)) {}

void Maintenance::start() {
  // A machine that is switched off every night may never write enough in one run.
  if (worker_) since_trim_ = log_bytes(files_);
  tasks_.spawn("apply what is held", keep_applying());
  if (worker_) tasks_.spawn("check the store", keep_checking());
  keep_reserve();
}

rt::Task<Result<void>> Maintenance::on_files(FileJob job) {
  auto pending = std::make_shared<Pending<bool>>();
  auto result = std::make_shared<Result<void>>();
  worker_->submit([files = files_, job, result] { *result = job(files); },
                  [pending] { pending->resolve(true); });
  (void)co_await await_result(std::move(pending));
  co_return *result;
}

void Maintenance::record_members(Index index, SharedBytes members) {
  if (!worker_ || members.empty()) return;
  const auto job = [files = files_, index, members] {
    auto known = files.read_members(files.members());
    if (known.index >= index) return;
    known.take_if_newer(index, members.view());
    if (const auto written = files.write_members(files.members(), known); !written.ok())
      kLog.warn("cannot record the list of servers", "error", written.error().message());
  };
  worker_->submit(job, [] {});
}

void Maintenance::keep_reserve() {
  if (!worker_ || options_.disk_reserve == 0 || hooks_.failed()) return;
  const auto job = [files = files_, size = options_.disk_reserve] {
    if (files.size(files.reserve()) >= size) return;
    if (files.disk.free_bytes(files.dir).value_or(0) < size + 2 * kFreeForGrowth) return;
    const auto file = files.disk.open(files.reserve(), store::Disk::Open::kCreate);
    if (file.ok()) (void)(*file)->allocate(size);  // some file systems cannot
  };
  worker_->submit(job, [] {});
}

Result<void> Maintenance::check_space(const std::vector<store::Operation>& operations) const {
  const auto grows = [](const store::Operation& operation) {
    return operation.kind == store::Operation::Kind::kPut &&
           (operation.expected <= 0 || operation.value.size() > kSmallUpdate);
  };
  if (std::none_of(operations.begin(), operations.end(), grows)) return ok();
  return check_room_for_growth(files_.disk, options_.dir);
}

// An entry that the log cannot write ends the process, so a full disk is noticed before the proposal.
Result<void> Maintenance::check_log_space() const {
  MK_ASSIGN(const std::uint64_t free,
            worker_ ? usable_bytes(files_.disk, log_options_) : files_.disk.free_bytes(options_.dir));
  if (free >= log_options_.reserve) return ok();
  return Error(Failure::kDiskFull, "the disk is full: only " + std::to_string(free >> 20) +
                                       " MiB are free below " + options_.dir +
                                       ": writes are refused until there is more");
}

rt::Task<> Maintenance::wait_until_writable(Error cause) {
  const FileJob probe = [](const StoreFiles& files) {
    (void)usable_bytes(files.disk, files.log());
    return files.probe();
  };
  for (bool said = false;; said = true) {
    const auto writable = co_await on_files(probe);
    if (writable.ok() || writable.error().is(Reason::kNotFound)) co_return;
    if (!said)
      kLog.error("the disk rejects writes; serving reads until it recovers", "error", cause.message());
    co_await clock_.sleep_for(kProbeEvery);
  }
}

// The state machine holds a few changes in memory until the next read, which may not come for a long time.
rt::Task<> Maintenance::keep_applying() {
  for (int count = 1;; ++count) {
    co_await clock_.sleep_for(kApplyEvery);
    keep_reserve();
    if (count % kAppliesToCheckpoint == 0) {
      (void)co_await machine_.checkpoint();
    } else if (machine_.backlog() > 0) {
      (void)co_await machine_.applied();
    }
  }
}

// The servers trim at different entries.
void Maintenance::trim_if_due() {
  if (trimming_ || since_trim_ < kTrimEvery + kTrimEvery / 8 * (options_.id % 8)) return;
  trimming_ = true;
  since_trim_ = 0;
  tasks_.spawn("trim the log", trim());
}

// A single server keeps the log since its checkpoint, until that log is twice as large as the checkpoint.
rt::Task<> Maintenance::trim() {
  const auto proven = co_await machine_.checkpoint();
  if (proven.ok() && worker_ && hooks_.sole_voter() && has_room_for_copy(files_)) {
    if (log_bytes(files_) >= 2 * files_.size(files_.checkpoint())) (void)co_await renew_checkpoint();
  } else if (proven.ok()) {
    if (worker_) worker_->submit([files = files_] { (void)files.remove(files.checkpoint()); }, [] {});
    hooks_.trim_log(*proven);
  }
  trimming_ = false;
}

rt::Task<Result<void>> Maintenance::renew_checkpoint() {
  const std::string path = files_.checkpoint() + ".new";
  const auto copy = co_await machine_.snapshot(path);
  FileJob publish = [path, copy](const StoreFiles& files) -> Result<void> {
    auto sound = copy.ok() ? store::verify_state_file(files.disk, path) : Result<void>(copy.error());
    if (!sound.ok()) {
      kLog.warn("cannot renew the store's checkpoint", "error", sound.error().message());
      (void)files.disk.remove(path);
      return sound;
    }
    MK_TRY(files.disk.rename(path, files.checkpoint()));
    return files.disk.sync_dir(files.dir);
  };
  MK_CO_TRY(co_await on_files(std::move(publish)));
  hooks_.trim_log(copy->applied.index);
  co_return ok();
}

// A damaged leader keeps running, because the quorum may need its log. It reports the damage, and a server
// with an intact state takes over (health.h).
rt::Task<Result<store::SnapshotFile>> Maintenance::copy_state() {
  if (state_damaged_) co_return Error(Reason::kInternalError, files_.state() + " is damaged");
  MK_CO_TRY(files_.disk.make_dirs(options_.dir + "/snapshots"));
  const std::string path = files_.outgoing();
  const std::uint64_t copies = hooks_.has_witness() ? 2 : 1;  // scrubbed() writes the second
  const std::uint64_t needed = copies * files_.size(files_.state()) + kFreeForGrowth;
  if (files_.disk.free_bytes(options_.dir).value_or(needed) + files_.size(path) < needed)
    co_return Error(Failure::kDiskFull, "a copy of the state needs " + std::to_string(needed >> 20) +
                                            " MiB of free space below " + options_.dir);
  auto copy = co_await machine_.snapshot(path);
  if (!copy.ok() || !worker_) co_return copy;
  FileJob verify = [path](const StoreFiles& files) {
    auto sound = store::verify_state_file(files.disk, path);
    if (!sound.ok()) (void)files.disk.remove(path);
    return sound;
  };
  const auto sound = co_await on_files(std::move(verify));
  if (sound.ok() && hooks_.has_witness()) co_return co_await scrubbed(std::move(*copy));
  if (sound.ok()) co_return copy;
  const auto original = co_await machine_.verify();
  state_damaged_ = !original.ok() && original.error().is(Reason::kInternalError);
  co_return Error(sound.error()).wrap("the copy of " + files_.state() + " is damaged");
}

// Compacted rows and free pages may hold Secrets from before they were encrypted.
rt::Task<Result<store::SnapshotFile>> Maintenance::scrubbed(store::SnapshotFile copy) {
  FileJob scrub = [path = copy.path](const StoreFiles& files) {
    auto done = store::scrub_state_file(files.disk, path);
    if (!done.ok()) (void)files.disk.remove(path);
    return done;
  };
  MK_CO_TRY(co_await on_files(std::move(scrub)));
  copy.size = files_.size(copy.path);
  co_return copy;
}

// The rows come from the device slowly, so that the full check finds them in the page cache.
rt::Task<Result<void>> Maintenance::check_state() {
  FileJob forget = [](const StoreFiles& files) -> Result<void> {
    const auto file = files.disk.open(files.state(), store::Disk::Open::kExisting);
    if (file.ok()) (*file)->drop_cache();
    if (!file.ok() && file.error().is(Reason::kNotFound)) return file.error();
    return ok();
  };
  MK_CO_TRY(co_await on_files(std::move(forget)));
  MK_CO_ASSIGN(const store::Applied applied, co_await machine_.applied());
  for (store::Revision after = 0, end = applied.revision; after < end;) {
    MK_CO_ASSIGN(const auto rows, co_await machine_.replay(after, kCheckRows));
    after = rows.empty() ? end : std::max(after + 1, rows.back().revision);
    co_await clock_.sleep_for(kCheckPause);
  }
  co_return co_await machine_.verify();
}

// Succeeds if the state could be rebuilt from the checkpoint and the log.
rt::Task<Result<void>> Maintenance::check_fallback() {
  return on_files([needed = hooks_.delivered()](const StoreFiles& files) -> Result<void> {
    const auto base = store::inspect_state_file(files.disk, files.checkpoint()).value_or(store::Applied());
    const Salvage log = salvage_log(files.disk, files.log(), base.index, base.term);
    if (base.index + log.content.entries.size() >= needed) return ok();
    return Error(Reason::kInternalError, "the checkpoint and the log are incomplete");
  });
}

rt::Task<> Maintenance::keep_checking() {
  for (auto wait = kFirstCheck;; wait = kCheckEvery) {
    co_await clock_.sleep_for(wait);
    const auto state = co_await check_state();
    Result<void> fallback;
    if (hooks_.sole_voter()) fallback = co_await check_fallback();
    if (hooks_.failed()) co_return;
    if (!state.ok() && !hooks_.sole_voter()) {
      kLog.error("this server's state is damaged; it exits for a repair when the quorum does not need it",
                 "why", state.error().message());
      state_damaged_ = true;
      continue;
    }
    if (!state.ok() && fallback.ok())
      co_return hooks_.fail(
          Error(state.error()).wrap(files_.state() + " is damaged, and the next start repairs it"));
    if (!state.ok()) {
      kLog.error("this server's state is damaged, and it will not start again without a snapshot", "why",
                 state.error().message());
    } else if (!fallback.ok() && has_room_for_copy(files_) && !std::exchange(trimming_, true)) {
      (void)co_await renew_checkpoint();
      trimming_ = false;
    }
  }
}

}  // namespace mk::quorum
