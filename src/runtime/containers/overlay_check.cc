#include "containers/overlay_check.h"

#include <linux/magic.h>
#include <sys/mount.h>
#include <sys/statfs.h>

#include <cstring>

#include "images/rootfs.h"
#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"

namespace mk::runtime {
namespace {

Error explain(int code, const std::string& folder) {
  struct statfs info;
  const bool known = ::statfs(c_string(folder), &info) == 0;
  if (code == ENODEV)
    return Error(
        Reason::kNotFound,
        "this kernel has no overlay file system, which containers need: install the package with this "
        "kernel's modules (modprobe overlay must work), or a kernel with CONFIG_OVERLAY_FS");
  if (known && info.f_type == OVERLAYFS_SUPER_MAGIC)
    return Error(Reason::kInvalid, "containers cannot be stored in " + folder +
                                       ", which is on an overlay file system itself: mount a disk or a tmpfs "
                                       "there, or give --data-dir a folder on one");
  return Error(Reason::kInvalid, "containers cannot be stored in " + folder +
                                     ", whose file system does not support overlay (" + std::strerror(code) +
                                     "): give --data-dir a folder on ext4, xfs or btrfs");
}

}  // namespace

Result<void> check_overlay(const std::string& folder) {
  const std::string probe = folder + "/overlay-check", target = probe + "/rootfs";
  unmount(target);
  MK_TRY(remove_tree(probe));
  for (const char* name : {"lower", "upper", "work", "rootfs"}) MK_TRY(make_dirs(probe + "/" + name));
  const std::string options =
      "lowerdir=" + probe + "/lower,upperdir=" + probe + "/upper,workdir=" + probe + "/work";
  const int code = sys::mount("overlay", target, "overlay", 0, options) == 0 ? 0 : errno;
  unmount(target);
  MK_TRY(remove_tree(probe));
  if (code == 0) return ok();
  return explain(code, folder);
}

}  // namespace mk::runtime
