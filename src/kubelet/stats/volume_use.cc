#include "stats/volume_use.h"

#include <sys/statvfs.h>

#include "mk/base/sys.h"
#include "mk/host/disk_use.h"
#include "names/kubelet.h"

namespace mk::kubelet {

VolumeUse volume_use(const std::string& path, bool own_file_system) {
  VolumeUse out;
  struct statvfs files;
  if (sys::statvfs(path, &files) != 0) return out;
  const auto block = static_cast<std::int64_t>(files.f_frsize);
  out.capacity = static_cast<std::int64_t>(files.f_blocks) * block;
  out.available = static_cast<std::int64_t>(files.f_bavail) * block;
  out.inodes = static_cast<std::int64_t>(files.f_files);
  out.inodes_free = static_cast<std::int64_t>(files.f_ffree);
  if (own_file_system) {
    out.used = static_cast<std::int64_t>(files.f_blocks - files.f_bfree) * block;
    out.inodes_used = out.inodes - out.inodes_free;
  } else {
    const DiskUse taken = disk_use(path);
    out.used = taken.bytes;
    out.inodes_used = taken.inodes;
  }
  return out;
}

}  // namespace mk::kubelet
