#include "mk/host/mounter.h"

#include <fmt/core.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <set>
#include <thread>
#include <utility>
#include <vector>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/host/mount_table.h"

namespace mk::host {

namespace {

Error mount_error(std::string_view what, const std::string& path) {
  return Error(Reason::kInternalError, fmt::format("{} {}: {}", what, path, std::strerror(errno)));
}

bool is_mount_point(const std::string& path) {
  struct stat here, above;
  if (sys::stat(path, &here) != 0 || sys::stat(path + "/..", &above) != 0) return false;
  return here.st_dev != above.st_dev;
}

bool is_below(const std::string& path, const std::string& directory) {
  return path.size() > directory.size() && path.starts_with(directory) && path[directory.size()] == '/';
}

// The host may have mounted a disk on the source of a bind mount, which puts a copy on top of the bind. No
// path reaches the covered bind to make it private, so unmounting the copy would unmount the disk. But when a
// mount point is removed from another mount namespace, the kernel detaches what is on it without propagation.
bool remove_stacked_mount_point(const std::string& point) {
  bool removed = false;
  std::thread([&] {  // the new namespace ends with this thread
    if (::unshare(CLONE_NEWNS) != 0 || sys::mount(nullptr, "/", nullptr, MS_PRIVATE | MS_REC, nullptr) != 0)
      return;
    while (sys::umount2(point, MNT_DETACH | UMOUNT_NOFOLLOW) == 0) {
    }
    removed = sys::rmdir(point) == 0 || sys::unlink(point) == 0;
  })
      .join();
  return removed;
}

class KernelMounter : public Mounter {
 public:
  Result<void> tmpfs(const std::string& path, std::int64_t size, unsigned mode) override {
    if (is_mount_point(path)) return ok();
    std::string options = fmt::format("mode={:o}", mode);
    if (size > 0) options += fmt::format(",size={}", size);
    // Secrets must not reach a swap device. Linux has the option since 6.4.
    for (const auto& tried : {options + ",noswap", options})
      if (sys::mount("tmpfs", path, "tmpfs", MS_NOSUID | MS_NODEV, tried) == 0) return ok();
    return mount_error("mount tmpfs on", path);
  }

  Result<void> huge_pages(const std::string& path, const std::string& page) override {
    if (is_mount_point(path)) return ok();
    const std::string options = fmt::format("mode=0777,pagesize={}", page.substr(0, page.size() - 1));
    if (sys::mount("nodev", path, "hugetlbfs", MS_NOSUID | MS_NODEV, options) != 0)
      return mount_error("mount hugetlbfs on", path);
    return ok();
  }

  Result<void> bind_fd(int fd, const std::string& target, Propagation propagation) override {
    const std::string source = fmt::format("/proc/self/fd/{}", fd);
    if (sys::mount(source, target, nullptr, MS_BIND, nullptr) != 0)
      return mount_error("bind mount on", target);
    if (propagation == Propagation::kBothWays) return ok();
    // A slave that is also shared passes mounts on to containers, and none back to its source.
    for (const unsigned long type : {MS_SLAVE, MS_SHARED})
      if (sys::mount(nullptr, target, nullptr, type, nullptr) != 0)
        return mount_error("set the propagation of", target);
    return ok();
  }

  // Each round detaches the outermost mounts with their subtrees, and may uncover mounts that they hid.
  Result<void> unmount_below(const std::string& path) override {
    for (bool detached = true; std::exchange(detached, false);) {
      MK_ASSIGN(const auto listed, mounted_below(path));
      const std::set<std::string> points(listed.begin(), listed.end());
      for (const auto& point : points) {
        const auto encloses_point = [&](const std::string& other) { return is_below(point, other); };
        if (std::any_of(points.begin(), points.end(), encloses_point)) continue;
        const bool stacked = std::count(listed.begin(), listed.end(), point) > 1;
        const bool bound = point.find("/volume-subpaths/") != std::string::npos ||
                           point.find("/kubernetes.io~local-volume/") != std::string::npos;
        if (stacked && bound && remove_stacked_mount_point(point)) continue;
        // A mount without children is only unmounted: any other call may wait for a dead NFS server.
        const auto next = points.lower_bound(point + "/");
        if (next != points.end() && is_below(*next, point)) MK_TRY(make_private(point));
        if (sys::umount2(point, MNT_DETACH | UMOUNT_NOFOLLOW) == 0)
          detached = true;
        else if (errno != EINVAL && errno != ENOENT)
          return mount_error("unmount", point);
      }
    }
    return ok();
  }
};

}  // namespace

Mounter& kernel_mounter() {
  static KernelMounter mounter;
  return mounter;
}

Result<void> make_private(const std::string& path) {
  if (sys::mount(nullptr, path, nullptr, MS_PRIVATE | MS_REC, nullptr) == 0) return ok();
  const bool not_mounted = errno == EINVAL || errno == ENOENT;
  return not_mounted ? ok() : Result<void>(mount_error("stop the propagation of", path));
}

bool is_mounted_at(const std::string& path) {
  const auto points = mounted_below(path);
  return points.ok() && std::find(points->begin(), points->end(), path) != points->end();
}

Result<std::vector<std::string>> mounted_below(const std::string& path) {
  MK_ASSIGN(auto table, read_mounts_near(path));
  std::vector<std::string> points;
  for (MountEntry& each : table)
    if (each.point == path || is_below(each.point, path)) points.push_back(std::move(each.point));
  return points;
}

}  // namespace mk::host
