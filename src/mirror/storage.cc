#include "storage.h"

#include <fmt/core.h>
#include <sys/sysmacros.h>

#include <array>

#include "mk/api/mirror.h"
#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/sys_error.h"

namespace mk::mirror {

using volumes::entry_above;

Storage::Storage(std::string directory, const std::string& state_directory, Tables tables)
    : directory_(std::move(directory)),
      remembered_file_(state_directory + "/mirror-mount"),
      tables_(std::move(tables)) {}

Result<void> Storage::check_mounted() const {
  return volumes::check_disk_mounted(directory_, tables_, read_file(remembered_file_).value_or(""),
                                     "delete " + remembered_file_);
}

void Storage::remember_mount() const {
  const std::string point = entry_above(real_path(directory_), tables_.mounted).point;
  if (read_file(remembered_file_).value_or("/") != point) (void)write_file(remembered_file_, point, 0600);
}

Result<void> Storage::check_file_system() const {
  const volumes::DiskEntry mount = entry_above(real_path(directory_), tables_.mounted);
  if (mount.type != "ext4" && mount.type != "xfs" && mount.type != "btrfs")
    return Error(
        Reason::kInvalid,
        fmt::format("the file system at {} is {}, where a power cut may lose writes that DRBD counts as "
                    "stored; put default-local-storage-path on ext4, XFS or btrfs",
                    mount.point, mount.type));
  if (mount.ignores_flushes)
    return Error(
        Reason::kInvalid,
        fmt::format("the file system at {} never flushes its disk's cache; mount it without nobarrier",
                    mount.point));
  return ok();
}

// A partition has no queue of its own. btrfs has no single device, and takes direct I/O of any size.
int Storage::sector_bytes() const {
  struct stat info {};
  if (sys::stat(entry_above(real_path(directory_), tables_.mounted).point, &info) != 0) return 512;
  for (const char* queue : {"queue", "../queue"}) {
    const auto text = read_file(fmt::format("/sys/dev/block/{}:{}/{}/logical_block_size", major(info.st_dev),
                                            minor(info.st_dev), queue));
    if (text.ok()) return trim(*text) == "512" ? 512 : 4096;
  }
  return 512;
}

Result<BlockReader> BlockReader::open(const std::string& path) {
  UniqueFd file(sys::open(path, O_RDONLY | O_CLOEXEC));
  if (!file) return sys_error("open", path);
  // Where this fails, the loop device uses the page cache too.
  (void)::fcntl(file.get(), F_SETFL, O_DIRECT);
  return BlockReader(path, std::move(file));
}

Result<std::string> BlockReader::read(std::int64_t block) const {
  using api::mirror::kBlockBytes;
  alignas(kBlockBytes) std::array<char, kBlockBytes> buffer{};
  const bool is_valid = block >= 0 && block < api::mirror::kBytesMax / kBlockBytes;
  const ssize_t count =
      is_valid ? ::pread(file_.get(), buffer.data(), buffer.size(), block * kBlockBytes) : 0;
  if (count < 0) return sys_error("read", path_);
  if (count < kBlockBytes) return Error(Reason::kInvalid, fmt::format("{} has no block {}", path_, block));
  return std::string(buffer.data(), buffer.size());
}

}  // namespace mk::mirror
