#include "mk/volumes/remote_paths.h"

#include <algorithm>
#include <array>
#include <filesystem>

#include "mk/api/places.h"
#include "mk/base/c_string.h"
#include "mk/base/real_path.h"

namespace mk::volumes {
namespace {

constexpr int kLinksMax = 40;  // as in the kernel

// The type fuseblk belongs to a local disk.
bool is_on_remote_mount(const std::string& path, const MountTables& tables) {
  constexpr std::array kTypes{"nfs", "nfs4", "cifs", "smb3", "ceph", "9p", "virtiofs", "fuse", "autofs"};
  const std::string type = entry_above(path, tables.mounted).type;
  return type.starts_with("fuse.") || std::ranges::count(kTypes, type) > 0;
}

}  // namespace

std::string local_real_path(const std::string& path, const MountTables& tables) {
  if (!path.starts_with('/') || has_nul(path)) return real_path(path);
  std::string done, rest = path;  // Each begins with a slash, unless it is empty.
  for (int links = 0; !rest.empty() && links < kLinksMax;) {
    const std::size_t end = std::min(rest.find('/', 1), rest.size());
    const std::string next = api::places::normal_path(done + rest.substr(0, end));
    if (is_on_remote_mount(next, tables)) break;
    rest.erase(0, end);
    std::error_code is_no_link;
    const std::string target = std::filesystem::read_symlink(c_string(next), is_no_link).string();
    if (is_no_link) {
      done = next == "/" ? "" : next;
      continue;
    }
    ++links;
    if (target.starts_with('/')) done.clear();
    rest.insert(0, "/" + target);
  }
  return api::places::normal_path("/" + done + rest);
}

bool is_remote_path(const std::string& path, const MountTables& tables) {
  return is_on_remote_mount(local_real_path(path, tables), tables);
}

}  // namespace mk::volumes
