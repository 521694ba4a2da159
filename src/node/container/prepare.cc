#include <linux/magic.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/statfs.h>

#include <cerrno>
#include <cstring>

#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/base/sys.h"
#include "mk/host/cgroup_evacuation.h"
#include "mk/instance/runtime_options.h"
#include "mk/node/container.h"

namespace mk::node {
namespace {

constexpr const char* kCgroupMount = "/sys/fs/cgroup";

Result<void> check_call(int result, const std::string& step) {
  if (result == 0) return ok();
  return Error(Reason::kInternalError, step + ": " + std::strerror(errno));
}

// A restart of the container ends all pods as a reboot does, but it keeps the files in /run and the boot id.
Result<void> mount_run_directory(const std::string& path) {
  MK_TRY(make_dirs(path));
  return check_call(sys::mount("tmpfs", path, "tmpfs", MS_NOSUID | MS_NODEV, "mode=755"), "mount a tmpfs");
}

// The mount may be a peer of one on the host, which must stay.
bool detach_mount(const char* path) {
  return sys::mount(nullptr, path, nullptr, MS_REC | MS_PRIVATE, nullptr) == 0 &&
         sys::umount2(path, MNT_DETACH) == 0;
}

// In the host's cgroup namespace the container sees the host's whole tree. Its pods would escape its limits
// there, and share the cgroup kubepods with other nodes.
Result<void> enter_cgroup_namespace() {
  MK_TRY(check_call(::unshare(CLONE_NEWCGROUP), "create a cgroup namespace"));
  MK_TRY(check_call(detach_mount(kCgroupMount) ? 0 : -1, "unmount the host's cgroups"));
  return check_call(sys::mount("cgroup2", kCgroupMount, "cgroup2", MS_NOSUID | MS_NODEV | MS_NOEXEC, nullptr),
                    "mount cgroups");
}

Result<void> prepare_cgroups() {
  struct statfs mounted {};
  if (::statfs(kCgroupMount, &mounted) != 0 || mounted.f_type != CGROUP2_SUPER_MAGIC) {
    // With cgroup v1, engines mount only the container's part of each tree. crun refuses to work beside a v2
    // tree that has controllers, and mk does not use that tree.
    (void)detach_mount("/sys/fs/cgroup/unified");
    return ok();
  }
  MK_ASSIGN(const std::string own, read_file("/proc/self/cgroup"));
  if (!own.ends_with("0::/\n")) MK_TRY(enter_cgroup_namespace());
  return host::evacuate_cgroup(kCgroupMount, "init");
}

}  // namespace

Result<void> prepare_container(const instance::Options& options) {
  MK_TRY(mount_run_directory("/run/mk"));
  if (const std::string own = instance::run_dir(options); !own.starts_with("/run/mk/"))
    MK_TRY(mount_run_directory(own));
  MK_TRY(prepare_cgroups());
  // Engines make all mounts private, and pods' mount propagation needs shared ones.
  MK_TRY(check_call(sys::mount(nullptr, "/", nullptr, MS_REC | MS_SHARED, nullptr), "share the mounts"));
  // Log collectors mount this file. A node works without it, as it must on a read-only root.
  if (!file_exists("/etc/machine-id")) (void)write_file("/etc/machine-id", random_token(32) + "\n", 0444);
  return ok();
}

}  // namespace mk::node
