#include "mk/volumes/trash_collector.h"
#include "mk/base/strings.h"

#include <fmt/core.h>

#include <algorithm>
#include <mutex>
#include <thread>

#include "mk/api/record.h"
#include "mk/base/disk_space.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/saturating.h"
#include "mk/base/sys.h"
#include "mk/base/sys_error.h"
#include "mk/host/open_below.h"
#include "trash_directory.h"

// The only code that deletes the data of volumes.
namespace mk::volumes {
namespace {

constexpr char kCountdownsFile[] = "countdowns";
// A disk is measured again before a writer of this speed can reach its reserve.
constexpr std::int64_t kWrittenBytesPerSecond = 100 << 20, kCreatedInodesPerSecond = 5000;
constexpr std::int64_t kPassSecondsMin = 5, kPassSecondsMax = 600, kPassRetrySeconds = 30;

// The deletions on one disk take turns, so that none measures the disk while another is freeing space.
std::unique_lock<std::recursive_mutex> deletion_turn(const std::string& path) {
  static std::array<std::recursive_mutex, 61> turns;
  struct stat info {};
  sys::stat(path, &info);
  return std::unique_lock(turns.at(info.st_dev % turns.size()));
}

// XFS and btrfs report freed space with a delay, during which the next caller would delete more.
void await_freed_space(const std::string& path, const DiskSpace& before, std::int64_t freed) {
  const UniqueFd disk(sys::open(path, O_RDONLY | O_CLOEXEC));
  for (int attempt = 0;
       attempt < 20 && disk_space(path).value_or(before).free - before.free < freed - freed / 10; ++attempt) {
    if (attempt == 0) ::syncfs(disk.get());
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

// What the loss of an entry costs its owner, the least first.
enum class Worth { kUnwanted, kHasBetterCopy, kMayBeOnlyCopy };

constexpr char kBetterCopiesFile[] = "better-copies";

// The ids in the order in which the entries give way: by their worth, and then by their age.
std::vector<std::pair<Worth, std::string>> giving_way(const std::vector<TrashDirectory>& directories,
                                                      std::string_view with_better_copy) {
  std::vector<std::pair<Worth, std::string>> out;
  for (const TrashDirectory& directory : directories)
    for (const std::string& id : directory.ids()) {
      Worth worth = Worth::kMayBeOnlyCopy;
      if (with_better_copy.find(id) != std::string_view::npos) worth = Worth::kHasBetterCopy;
      if (directory.read(id).retention == 0) worth = Worth::kUnwanted;
      out.emplace_back(worth, id);
    }
  std::ranges::sort(out);
  return out;
}

void pass_within(TrashCollector::Outcome& outcome, std::int64_t seconds) {
  outcome.next = std::min<rt::Duration>(outcome.next.value_or(rt::Duration::max()),
                                        std::chrono::seconds(std::min(seconds, kPassSecondsMax)));
}

}  // namespace

class TrashEraser {
 public:
  // The entry loses its name first, so that the rest of an interrupted deletion does not pass for a volume. A
  // full disk may refuse the new name; the entry then loses only its record, and the lock stays.
  static Result<void> erase(const TrashDirectory& directory, const std::string& id, const char* why) {
    const int fd = directory.fd();
    const auto turn = deletion_turn(directory.path());
    UniqueFd locked = directory.lock();
    MK_TRY(directory.check_available(id, ""));
    const TrashEntry entry = directory.read(id);
    Log("trash").info("deleting an entry", "path", directory.path() + "/" + id, "claim",
                      fmt::format("{:.63}/{:.253}", entry.ns, entry.claim), "why", why);
    const bool is_renamed = sys::renameat(fd, id, fd, id + TrashDirectory::kErased) == 0;
    MK_TRY(sys::remove_tree_at(fd, id + TrashDirectory::kRecord));
    MK_TRY(sys::remove_tree_at(fd, id + TrashDirectory::index_suffix(entry.ns, entry.claim)));
    if (::fsync(fd) != 0 && errno != ENOSPC) return sys_error("sync", directory.path());
    if (is_renamed) locked = UniqueFd();
    return sys::remove_tree_at(fd, is_renamed ? id + TrashDirectory::kErased : id);
  }

  // Finishes interrupted deletions, and removes the records of entries that have no data.
  static Result<void> sweep(const TrashDirectory& directory) {
    const auto turn = deletion_turn(directory.path());
    Result<void> out;
    for (const std::string& name : names_in(host::descriptor_path(directory.fd()))) {
      const std::string id = name.substr(0, name.find('.'));
      if (!is_trash_id(id) || directory.has(id)) continue;
      const bool is_data = name == id + TrashDirectory::kErased;
      const UniqueFd locked = is_data ? UniqueFd() : directory.lock();
      if (directory.has(id)) continue;
      if (!is_data)
        sys::unlinkat(directory.fd(), name, 0);
      else if (auto removed = sys::remove_tree_at(directory.fd(), name); !removed.ok())
        out = std::move(removed).error().wrap(directory.path());
    }
    return out;
  }
};

Result<void> Trash::purge(const std::string& id) const {
  MK_ASSIGN(const TrashDirectory directory, directory_of(id));
  auto erased = TrashEraser::erase(directory, id, "it was purged");
  notify();
  return erased;
}

std::int64_t Trash::reclaimable(const std::string& path) const {
  std::int64_t out = 0;
  for (const TrashEntry& entry : list(path))
    out = saturating_add(out, entry.holder.empty() ? entry.bytes : 0);
  return out;
}

std::vector<TrashEntry> Trash::superseded() const {
  std::vector<TrashEntry> out;
  for (const TrashDirectory& directory : directories())
    for (const std::string& id : directory.ids())
      if (TrashEntry entry = directory.read(id); entry.reason == TrashReason::kMoved || entry.is_outdated)
        out.push_back(std::move(entry));
  return out;
}

// A full disk must not leave an outdated list.
Result<void> Trash::set_better_copies(const std::vector<std::string>& ids) const {
  const std::string file = state_file(kBetterCopiesFile), text = join(ids, "\n");
  if (read_file(file).value_or("") == text) return ok();
  if (sys::unlink(file) != 0 && errno != ENOENT) return sys_error("remove", file);
  MK_TRY(make_dirs(state_file(""), 0700));
  return write_file(file, text, 0600);
}

Result<Trash::Freed> Trash::free_up(const std::string& path, std::int64_t bytes, std::int64_t inodes) const {
  const std::string disk = existing_part(path);
  // A trash with few files is not what has used up the inodes.
  if (const std::int64_t lacking = inodes - disk_space(disk).value_or({}).free_inodes; lacking > 0) {
    std::int64_t own_inodes = 0;
    for (const TrashEntry& entry : list(path)) own_inodes = saturating_add(own_inodes, entry.inodes);
    if (own_inodes < lacking / 10) inodes = 0;
  }
  const auto turn = deletion_turn(disk);
  MK_ASSIGN(const DiskSpace before, disk_space(disk));
  Freed out;
  const auto is_enough = [&] {
    return out.bytes >= bytes - before.free && out.inodes >= inodes - before.free_inodes;
  };
  if (is_enough()) return out;
  std::optional<Error> failure;
  const auto order = giving_way(directories(disk), read_file(state_file(kBetterCopiesFile)).value_or(""));
  for (const auto& [worth, id] : order) {
    if (is_enough()) break;
    const auto directory = directory_of(id, disk);
    if (!directory.ok()) continue;
    const TrashEntry entry = directory->read(id);
    if (!entry.holder.empty()) continue;
    if (const auto erased = TrashEraser::erase(*directory, entry.id, "its disk needs the room");
        !erased.ok()) {
      failure = erased.error();
      continue;
    }
    out = {saturating_add(out.bytes, entry.bytes), saturating_add(out.inodes, entry.inodes)};
    notify(fmt::format(
        "Deleted entry {} (claim {:.63}/{:.253}, {} MiB) from {} early, because its disk needs the room",
        entry.id, entry.ns, entry.claim, entry.bytes >> 20, directory->path()));
  }
  if (out.bytes > 0) await_freed_space(disk, before, out.bytes);
  if (failure && !is_enough()) return *failure;
  return out;
}

Result<void> Trash::make_room(const std::string& path, std::int64_t bytes) const {
  const std::string disk = existing_part(path);
  if (const auto room = disk_space(disk); room.ok() && room->free >= bytes) return ok();
  const auto turn = deletion_turn(disk);
  MK_ASSIGN(const DiskSpace room, disk_space(disk));
  std::int64_t missing = bytes - room.free;
  if (missing <= reclaimable(disk)) {
    MK_ASSIGN(const Freed freed, free_up(disk, bytes, 0));
    missing = std::min(missing - freed.bytes, bytes - disk_space(disk).value_or(room).free);
  }
  if (missing <= 0) return ok();
  return Error(Reason::kServiceUnavailable,
               fmt::format("the disk of {} lacks {} MiB", path, (missing >> 20) + 1));
}

TrashCollector::Outcome TrashCollector::pass(rt::MonoTime now, const std::string& spared) {
  advance(now);
  const std::string spared_id = spared.empty() ? "" : disk_space(spared).value_or({}).id;
  Outcome out;
  // Only one directory is open at a time, because that keeps its disk from being unmounted.
  for (const std::string& base : trash_.bases())
    if (const auto directory = TrashDirectory::open(base); directory.ok())
      collect(*directory, spared_id, out);
  // The collector waits for an absent disk only until its entries are due. Their retention restarts if the
  // disk returns later.
  std::erase_if(countdowns_, [](const auto& each) {
    return each.second.seconds <= 0 && !file_exists(each.second.directory + "/" + each.first);
  });
  for (const auto& [id, countdown] : countdowns_)
    pass_within(out, countdown.seconds > 0 ? countdown.seconds : kPassSecondsMax);
  if (!out.result.ok()) pass_within(out, kPassRetrySeconds);
  save(now);
  return out;
}

void TrashCollector::advance(rt::MonoTime now) {
  if (!counted_at_) {
    counted_at_ = saved_at_ = now;
    const auto saved = api::record::parse<std::vector<Countdown>>(
        read_file(trash_.state_file(kCountdownsFile)).value_or(""), own_data());
    for (const Countdown& each : saved.value_or({}))
      if (each.seconds >= 0) countdowns_[each.id] = each;
  }
  const auto passed = std::chrono::floor<std::chrono::seconds>(now - *counted_at_);
  *counted_at_ += passed;
  for (auto& [id, countdown] : countdowns_)
    if (countdown.seconds > 0) countdown.seconds -= std::min<std::int64_t>(countdown.seconds, passed.count());
}

void TrashCollector::collect(const TrashDirectory& directory, const std::string& spared_id,
                             Outcome& outcome) {
  const auto check = [&outcome](const auto& done) {
    if (!done.ok() && !done.error().is(Reason::kNotFound)) outcome.result = done.error();
  };
  check(TrashEraser::sweep(directory));
  for (const std::string& id : directory.ids()) {
    if (!countdowns_.contains(id)) countdowns_[id] = {id, "", directory.read(id).retention};
    countdowns_[id].directory = directory.path();
    if (countdowns_[id].seconds == 0 && directory.read(id).holder.empty())
      check(TrashEraser::erase(directory, id, "it has expired"));
  }
  if (const auto room = disk_space(directory.path()); room.ok() && !directory.ids().empty()) {
    const std::int64_t bytes = trash_reserve(room->size), inodes = trash_inode_reserve(room->inodes);
    // A trash that is small beside the remaining space is not what fills the disk.
    const bool matters = room->free < bytes && trash_.reclaimable(directory.path()) >= room->free / 10;
    if (!spared_id.empty() && room->id == spared_id)
      outcome.spared_lacks_room |= matters || room->free_inodes < inodes;
    else
      check(trash_.free_up(directory.path(), matters ? bytes : 0, inodes));
    pass_within(outcome,
                std::max(kPassSecondsMin, std::min((room->free - bytes) / kWrittenBytesPerSecond,
                                                   (room->free_inodes - inodes) / kCreatedInodesPerSecond)));
  }
  std::erase_if(countdowns_, [&directory](const auto& each) {
    return each.second.directory == directory.path() && !directory.has(each.first);
  });
}

// A write that fails or is lost only makes entries stay longer.
void TrashCollector::save(rt::MonoTime now) {
  const std::string file = trash_.state_file(kCountdownsFile);
  if (countdowns_.empty() && file_exists(file)) sys::unlink(file);
  if (countdowns_.empty() || now - saved_at_ < std::chrono::hours(1)) return;
  saved_at_ = now;
  api::JsonArray items;
  for (const auto& [id, countdown] : countdowns_) items.push_back(api::record::encode(countdown));
  if (make_dirs(trash_.state_file(""), 0700).ok()) (void)write_file(file, api::to_json(items), 0600);
}

}  // namespace mk::volumes
