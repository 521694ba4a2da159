#include "front/front.h"
#include "log/salvage.h"
#include "mk/base/log.h"
#include "mk/quorum/health.h"
#include "raft/pending.h"

// Keeps a running store repairable (repair/), and usable on a full or failing disk.
namespace mk::quorum {
namespace {

constexpr mk::Log kLog("quorum");
constexpr auto kFirstCheck = std::chrono::minutes(10), kCheckEvery = std::chrono::minutes(6 * 60);
constexpr auto kCheckPause = std::chrono::milliseconds(100);
constexpr std::size_t kCheckRows = 64;  // between two pauses
constexpr auto kProbeEvery = std::chrono::seconds(5);
constexpr std::uint64_t kFreeForCopies = 64 << 20;
constexpr std::size_t kSmallUpdate = 64 << 10;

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

rt::Task<Result<void>> Front::on_files(FileJob job) {
  auto pending = std::make_shared<Pending<bool>>();
  auto result = std::make_shared<Result<void>>();
  upkeep_->submit([files = files_, job, result] { *result = job(files); },
                  [pending] { pending->resolve(true); });
  (void)co_await await_result(std::move(pending));
  co_return *result;
}

void Front::record_members(Index index, SharedBytes members) {
  if (!upkeep_ || members.empty()) return;
  const auto job = [files = files_, index, members] {
    auto known = files.read_members(files.members());
    if (known.index >= index) return;
    known.take_if_newer(index, members.view());
    if (const auto written = files.write_members(files.members(), known); !written.ok())
      kLog.warn("cannot record the list of servers", "error", written.error().message());
  };
  upkeep_->submit(job, [] {});
}

void Front::keep_reserve() {
  if (!upkeep_ || options_.disk_reserve == 0 || failure_) return;
  const auto job = [files = files_, size = options_.disk_reserve] {
    if (files.size(files.reserve()) >= size) return;
    if (files.disk.free_bytes(files.dir).value_or(0) < size + 2 * kFreeForGrowth) return;
    const auto file = files.disk.open(files.reserve(), store::Disk::Open::kCreate);
    if (file.ok()) (void)(*file)->allocate(size);  // some file systems cannot
  };
  upkeep_->submit(job, [] {});
}

// The last megabytes are for deletions and small updates, such as a status.
Result<void> Front::check_space(const std::vector<store::Operation>& operations) const {
  const auto grows = [](const store::Operation& operation) {
    return operation.kind == store::Operation::Kind::kPut &&
           (operation.expected <= 0 || operation.value.size() > kSmallUpdate);
  };
  if (std::none_of(operations.begin(), operations.end(), grows)) return ok();
  MK_ASSIGN(const std::uint64_t free, doors_.disk.free_bytes(options_.dir));
  if (free >= kFreeForGrowth) return ok();
  return Error(Reason::kServiceUnavailable,
               "the disk is full: only " + std::to_string(free >> 20) + " MiB are free below " +
                   options_.dir + ": new objects and large updates are refused until there is more");
}

// A single server keeps the log since its checkpoint, until that log is twice as large as the checkpoint.
rt::Task<> Front::trim() {
  const auto proven = co_await machine_->checkpoint();
  if (proven.ok() && upkeep_ && sole_voter_ && has_room_for_copy(files_)) {
    if (log_bytes(files_) >= 2 * files_.size(files_.checkpoint())) (void)co_await renew_checkpoint();
  } else if (proven.ok()) {
    if (upkeep_) upkeep_->submit([files = files_] { (void)files.remove(files.checkpoint()); }, [] {});
    raft_->trim(*proven);
  }
  trimming_ = false;
}

rt::Task<Result<void>> Front::renew_checkpoint() {
  const std::string path = files_.checkpoint() + ".new";
  const auto copy = co_await machine_->snapshot(path);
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
  raft_->trim(copy->applied.index);
  co_return ok();
}

// The rows come from the device slowly, so that the full check finds them in the page cache.
rt::Task<Result<void>> Front::check_state() {
  FileJob forget = [](const StoreFiles& files) -> Result<void> {
    const auto file = files.disk.open(files.state(), store::Disk::Open::kExisting);
    if (file.ok()) (*file)->drop_cache();
    if (!file.ok() && file.error().is(Reason::kNotFound)) return file.error();
    return ok();
  };
  MK_CO_TRY(co_await on_files(std::move(forget)));
  for (store::Revision after = 0, end = revision_; after < end;) {
    MK_CO_ASSIGN(const auto rows, co_await machine_->replay(after, kCheckRows));
    after = rows.empty() ? end : std::max(after + 1, rows.back().revision);
    co_await doors_.clock.sleep_for(kCheckPause);
  }
  co_return co_await machine_->verify();
}

// Succeeds if the state could be rebuilt from the checkpoint and the log.
rt::Task<Result<void>> Front::check_fallback() {
  return on_files([needed = delivered_](const StoreFiles& files) -> Result<void> {
    const auto base = store::inspect_state_file(files.disk, files.checkpoint()).value_or(store::Applied());
    const Salvage log = salvage_log(files.disk, files.log(), base.index, base.term);
    if (base.index + log.content.entries.size() >= needed) return ok();
    return Error(Reason::kInternalError, "the checkpoint and the log are incomplete");
  });
}

rt::Task<> Front::keep_checking() {
  for (auto wait = kFirstCheck;; wait = kCheckEvery) {
    co_await doors_.clock.sleep_for(wait);
    const auto state = co_await check_state();
    Result<void> fallback;
    if (sole_voter_) fallback = co_await check_fallback();
    if (failure_) co_return;
    if (!state.ok() && fallback.ok())
      co_return fail(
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

// A failed write is never repeated: the process ends, but not before a new one could open the store.
rt::Task<> Front::serve_reads_until_writable() {
  const Error cause = *failure_;
  const FileJob probe = [](const StoreFiles& files) {
    (void)usable_bytes(files.disk, files.log());
    return files.probe();
  };
  failure_ = Error(Reason::kServiceUnavailable, "the store is read-only: " + cause.message());
  for (bool said = false;; said = true) {
    const auto writable = co_await on_files(probe);
    if (writable.ok() || writable.error().is(Reason::kNotFound)) break;
    if (!said)
      kLog.error("the disk rejects writes; serving reads until it recovers", "error", cause.message());
    co_await doors_.clock.sleep_for(kProbeEvery);
  }
  read_only_ = false;
  if (failed_) std::exchange(failed_, nullptr)(cause);
}

}  // namespace mk::quorum
