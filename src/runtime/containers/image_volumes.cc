#include "containers/image_volumes.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <set>

#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "mk/host/copy_tree.h"
#include "mk/host/fs.h"
#include "mk/host/open_below.h"
#include "names/runtime.h"

namespace mk::runtime {
namespace {

std::string clean(std::string path) {
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  return path;
}

// As the image has it; without one there, a folder of the pod's root.
Result<void> fill(const std::string& root, const std::string& path, const std::string& target,
                  std::int64_t first_user) {
  MK_TRY(make_dirs(target));
  const UniqueFd folder(sys::open(root, O_PATH | O_DIRECTORY | O_CLOEXEC));
  const UniqueFd source = open_below(folder.get(), path, O_PATH | O_DIRECTORY, WayOut::kTurnsBack);
  struct stat info {};
  info.st_mode = 0755;
  info.st_uid = info.st_gid = static_cast<uid_t>(first_user);
  if (source && ::fstat(source.get(), &info) != 0) return sys_error("look at", path);
  if (sys::chown(target, info.st_uid, info.st_gid) != 0 || sys::chmod(target, info.st_mode & 07777) != 0)
    return sys_error("prepare", target);
  if (!source) return ok();
  auto copied = copy_tree(descriptor_path(source.get()), target);
  return copied.ok() ? ok() : std::move(copied).error().wrap("copy the image's " + path);
}

}  // namespace

Result<void> add_image_volumes(const std::string& folder, const std::vector<std::string>& paths,
                               std::int64_t first_user, std::vector<Mount>& mounts) {
  std::vector<Mount> volumes;
  std::set<std::string> taken{"/"};
  for (const Mount& mount : mounts) taken.insert(clean(mount.container_path));
  for (const auto& written : paths) {
    const std::string path = clean(written.starts_with('/') ? written : "/" + written);
    if (taken.contains(path)) continue;
    const std::string target = folder + "/volumes/" + std::to_string(volumes.size());
    MK_TRY(fill(folder + "/rootfs", path, target, first_user));
    volumes.emplace_back(target, path, false);
    volumes.back().has_pod_ids = true;
    volumes.back().relabel = true;
  }
  mounts.insert(mounts.end(), std::make_move_iterator(volumes.begin()),
                std::make_move_iterator(volumes.end()));
  return ok();
}

Result<void> fill_mounts(const std::string& root, const std::vector<Mount>& mounts) {
  for (const Mount& mount : mounts) {
    if (!mount.is_filled_from_image) continue;
    const UniqueFd folder(sys::open(root, O_PATH | O_DIRECTORY | O_CLOEXEC));
    if (!folder) return sys_error("open", root);
    const UniqueFd source =
        open_below(folder.get(), mount.container_path, O_PATH | O_DIRECTORY, WayOut::kTurnsBack);
    if (!source) continue;
    if (auto filled = fill_if_empty(descriptor_path(source.get()), mount.host_path); !filled.ok())
      return std::move(filled).error().wrap("copy the image's " + mount.container_path);
  }
  return ok();
}

}  // namespace mk::runtime
