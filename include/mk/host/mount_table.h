#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "mk/base/result.h"

// The kernel's table of mounts, in the format of /proc/PID/mountinfo. Reading it waits for no file server.
namespace mk::host {

inline constexpr char kOwnMountTable[] = "/proc/self/mountinfo";

struct MountEntry {
  std::string id;
  std::string device;  // "MAJOR:MINOR"; unlike st_dev, it is the same for all subvolumes of a btrfs
  std::string point, type;
  std::string options;  // of the file system, with commas
  bool shared = false, slave = false;
};

// The latest mount comes last. Malformed lines are left out, and so are those without `part`.
std::vector<MountEntry> parse_mount_table(std::string_view text, std::string_view part = "");
Result<std::vector<MountEntry>> read_mount_table(const std::string& path = kOwnMountTable);
// The own mounts at and below the path, among some others.
Result<std::vector<MountEntry>> read_mounts_near(std::string_view path);

// The table has blanks and backslashes as octal escapes.
std::string unescape_mount_field(std::string_view field);

}  // namespace mk::host
