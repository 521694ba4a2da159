#pragma once

#include <string>
#include <vector>

#include "mk/base/result.h"

// Whether the disk on which a path belongs is mounted. Everything blocks.
namespace mk::volumes {

struct MountTables {  // in the format of fstab(5)
  std::string mounted = "/proc/self/mounts", configured = "/etc/fstab";
};

struct DiskEntry {
  std::string point, type;
  bool ignores_flushes = false;
};
// The innermost entry above the path. Mount points are not resolved, because another one may hang.
DiskEntry entry_above(const std::string& path, const std::string& table);
// The mount points inside the path, except those with the option noauto.
std::vector<std::string> points_below(const std::string& path, const std::string& table);

// Fails if the path belongs on a file system that is not mounted: one of /etc/fstab, or the one at
// `recorded`. `cure` says how to give up the latter.
Result<void> check_disk_mounted(const std::string& path, const MountTables& tables = {},
                                const std::string& recorded = "", const std::string& cure = "");

// The directories in which the node with this data directory has made a trash.
std::vector<std::string> recorded_trash_bases(const std::string& data_dir);

}  // namespace mk::volumes
