#include "mk/quorum/room.h"

#include <fmt/core.h>

#include "mk/quorum/health.h"

namespace mk::quorum {

Result<void> check_room_for_growth(store::Disk& disk, const std::string& dir) {
  constexpr std::uint64_t kInodesForGrowth = 16;  // more than the temporary files that come and go
  MK_ASSIGN(const std::uint64_t bytes, disk.free_bytes(dir));
  const std::uint64_t inodes = disk.free_inodes(dir);
  if (bytes >= kFreeForGrowth && inodes >= kInodesForGrowth) return ok();
  const std::string left =
      bytes < kFreeForGrowth ? fmt::format("{} MiB", bytes >> 20) : fmt::format("{} inodes", inodes);
  return Error(Failure::kDiskFull, fmt::format("the disk is full: only {} are free below {}: new objects and "
                                               "large updates are refused until there is more",
                                               left, dir));
}

}  // namespace mk::quorum
