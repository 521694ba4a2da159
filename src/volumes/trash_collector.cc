#include <fmt/core.h>

#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "mk/base/sys_error.h"
#include "mk/host/open_below.h"
#include "mk/volumes/trash.h"
#include "trash_directory.h"

// The only code that deletes the data of volumes.
namespace mk::volumes {

class TrashEraser {
 public:
  // The entry loses its name first, so that the rest of an interrupted deletion does not pass for a volume. A
  // full disk may refuse the new name; the entry then loses only its record, and the lock stays.
  static Result<void> erase(const TrashDirectory& directory, const std::string& id) {
    const int fd = directory.fd();
    UniqueFd locked = directory.lock();
    MK_TRY(directory.check_available(id, ""));
    const bool is_renamed = sys::renameat(fd, id, fd, id + TrashDirectory::kErased) == 0;
    MK_TRY(sys::remove_tree_at(fd, id + TrashDirectory::kRecord));
    if (::fsync(fd) != 0 && errno != ENOSPC) return sys_error("sync", directory.path());
    if (is_renamed) locked = UniqueFd();
    return sys::remove_tree_at(fd, is_renamed ? id + TrashDirectory::kErased : id);
  }
};

Result<void> Trash::purge(const std::string& id) const {
  MK_ASSIGN(const TrashDirectory directory, directory_of(id));
  auto erased = TrashEraser::erase(directory, id);
  notify();
  return erased;
}

std::int64_t Trash::reclaimable(const std::string& path) const {
  std::int64_t out = 0;
  for (const TrashEntry& entry : list(path)) out += entry.holder.empty() ? entry.bytes : 0;
  return out;
}

// It counts the entries' sizes, because XFS and btrfs report freed space only later.
Result<std::int64_t> Trash::free_up(const std::string& path, std::int64_t bytes, std::int64_t inodes) const {
  std::int64_t freed = 0;
  std::optional<Error> failure;
  for (const TrashEntry& entry : list(path)) {
    if (freed >= bytes && inodes <= 0) break;
    const auto directory = directory_of(entry.id, path);
    const auto erased = directory.ok() ? TrashEraser::erase(*directory, entry.id) : directory.error();
    if (!erased.ok() && !erased.error().is(Reason::kNotFound)) {
      if (!erased.error().is(Reason::kConflict)) failure = erased.error();
      continue;
    }
    freed += entry.bytes;
    inodes -= entry.inodes;
    if (erased.ok())
      notify(
          fmt::format("Deleted entry {} (claim {}/{}, {} MiB) from {} early, because its disk needs the room",
                      entry.id, entry.ns, entry.claim, entry.bytes >> 20, directory->path()));
  }
  if (failure && (freed < bytes || inodes > 0)) return *failure;
  return freed;
}

Result<void> Trash::make_room(const std::string& path, std::int64_t bytes) const {
  struct statvfs disk {};
  if (sys::statvfs(existing_part(path), &disk) != 0) return sys_error("measure", path);
  std::int64_t missing = bytes - static_cast<std::int64_t>(disk.f_bavail * disk.f_frsize);
  if (missing > 0 && missing <= reclaimable(path)) {
    MK_ASSIGN(const std::int64_t freed, free_up(path, missing, 0));
    missing -= freed;
  }
  if (missing <= 0) return ok();
  return Error(Reason::kServiceUnavailable,
               fmt::format("the disk of {} lacks {} MiB", path, (missing >> 20) + 1));
}

}  // namespace mk::volumes
