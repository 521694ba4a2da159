#include "images/rootfs.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include <thread>

#include "images/id_mapping.h"
#include "images/image_layers.h"
#include "images/lease.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/user_namespace.h"
#include "mk/host/fs.h"
#include "mk/host/mounter.h"
#include "mk/runtime/images.h"
#include "names/runtime.h"

namespace mk::runtime {
namespace {

constexpr std::size_t kOptionsMax = 4000;          // the kernel cuts at a page
constexpr std::size_t kMountedLayerNameSize = 16;  // every form of mount shows this much of a layer's name

// Of all agents of this machine: containers' ids differ.
constexpr const char* kEntries = "/run/mk/entries";

std::string entry_of(const std::string& folder) {
  return kEntries + folder.substr(folder.rfind('/'));
}

// The quotes keep the comma between a level's categories from ending the option. A user namespace has no
// trusted.* attributes.
std::string mount_options(const std::string& label) {
  return (label.empty() ? "" : ",context=\"" + label + "\"") + (in_user_namespace() ? ",userxattr" : "");
}

// By the old interface, whose options must fit a page: relative names, seen from the layers' folder. The
// working directory belongs to the thread alone while it runs (CLONE_FS), so the process does not notice.
int mount_short(const std::string& layers_dir, const std::string& target, const std::string& options) {
  int code = 0;
  std::thread worker([&] {
    if (::unshare(CLONE_FS) != 0 || sys::chdir(layers_dir) != 0 ||
        sys::mount("overlay", target, "overlay", 0, options) != 0)
      code = errno;
  });
  worker.join();
  return code;
}

// By fsconfig, one layer a call (folder "": read-only): for images of more layers than a page holds. Needs
// Linux 6.7.
int mount_long(const std::string& layers_dir, const std::string& target, const std::string& folder,
               const std::vector<std::string>& layers, const std::string& label) {
  const UniqueFd fs(::fsopen("overlay", FSOPEN_CLOEXEC));
  if (!fs) return errno;
  const auto put = [&](const char* key, const std::string& value) {
    return ::fsconfig(fs.get(), FSCONFIG_SET_STRING, key, c_string(value), 0) == 0;
  };
  for (const auto& layer : layers)
    if (!put("lowerdir+", layers_dir + "/" + layer)) return errno;
  if (!folder.empty() && (!put("upperdir", folder + "/upper") || !put("workdir", folder + "/work")))
    return errno;
  if (!label.empty() && !put("context", label)) return errno;
  if (in_user_namespace() && ::fsconfig(fs.get(), FSCONFIG_SET_FLAG, "userxattr", nullptr, 0) != 0)
    return errno;
  if (::fsconfig(fs.get(), FSCONFIG_CMD_CREATE, nullptr, nullptr, 0) != 0) return errno;
  const UniqueFd mount(::fsmount(fs.get(), FSMOUNT_CLOEXEC, 0));
  if (!mount || ::move_mount(mount.get(), "", AT_FDCWD, c_string(target), MOVE_MOUNT_F_EMPTY_PATH) != 0)
    return errno;
  return 0;
}

// For images whose layers' names exceed a page. Links with shorter names fit about 220 layers into the old
// interface, which every kernel has. `rest` holds the other options.
int mount_many(const std::string& layers_dir, const std::string& target, const std::string& folder,
               const std::vector<std::string>& layers, const std::string& rest, const std::string& label) {
  std::vector<std::string> names;
  for (const auto& layer : layers) names.push_back(layer.substr(0, kMountedLayerNameSize));
  const std::string options = "lowerdir=" + join(names, ":") + rest + mount_options(label),
                    links = target + ".links";
  if (options.size() >= kOptionsMax) return mount_long(layers_dir, target, folder, layers, label);
  (void)remove_tree(links);  // left by a crash
  int code = sys::mkdir(links, 0700) == 0 ? 0 : errno;
  for (std::size_t i = 0; code == 0 && i < layers.size(); ++i)
    if (sys::symlink(layers_dir + "/" + layers[i], links + "/" + names[i]) != 0) code = errno;
  if (code == 0) code = mount_short(links, target, options);
  (void)remove_tree(links);
  return code;
}

// The folder of the layers as the pod's users see them; overlayfs keeps what it needs of it when it is
// unmounted.
class LayersFor {
 public:
  LayersFor(std::string layers_dir, const std::string& target)
      : dir_(std::move(layers_dir)), mapped_(target + ".layers") {}
  ~LayersFor() { unmount(mapped_), sys::rmdir(mapped_); }
  LayersFor(const LayersFor&) = delete;
  Result<std::string> open(std::int64_t first_user) const {
    if (first_user == 0) return dir_;
    MK_TRY(bind_mapped(dir_, mapped_, first_user));
    return mapped_;
  }

 private:
  std::string dir_, mapped_;
};

}  // namespace

Result<void> mount_rootfs(const std::string& folder, const std::string& layers_dir,
                          const std::vector<std::string>& layers, std::int64_t first_user,
                          const std::string& label) {
  for (const char* name : {"upper", "work", "rootfs"}) MK_TRY(make_dirs(folder + "/" + name));
  const std::string upper = folder + "/upper", target = folder + "/rootfs";
  const auto owner = static_cast<uid_t>(first_user);  // of the container's "/", and of what it writes there
  if (sys::chmod(upper, 0755) != 0 || sys::chown(upper, owner, owner) != 0)
    return sys_error("prepare", upper);
  if (layers.empty()) return Error(Reason::kInvalid, "the image has no layers");
  const LayersFor seen(layers_dir, target);
  MK_ASSIGN(const std::string lower, seen.open(first_user));
  const std::string writable = ",upperdir=" + folder + "/upper,workdir=" + folder + "/work";
  const std::string options = "lowerdir=" + join(layers, ":") + writable + mount_options(label);
  int code = 0;
  if (options.size() < kOptionsMax) {
    // volatile: no syncing of what a power cut voids anyway (containers do not outlive a boot). Linux 5.10.
    code = mount_short(lower, target, options + ",volatile");
    if (code == EINVAL) code = mount_short(lower, target, options);
  } else {
    code = mount_many(lower, target, folder, layers, writable, label);
  }
  if (code == 0) return ok();
  errno = code;
  return sys_error("mount overlay of " + std::to_string(layers.size()) + " layers on", target);
}

Result<void> mount_layers(const std::string& target, const std::string& layers_dir,
                          const std::vector<std::string>& layers, std::int64_t first_user,
                          const std::string& label) {
  if (layers.empty()) return Error(Reason::kInvalid, "the image has no layers");
  struct stat here, above;
  if (sys::stat(target, &here) == 0 && sys::stat(target + "/..", &above) == 0 && here.st_dev != above.st_dev)
    return ok();
  const LayersFor seen(layers_dir, target);
  MK_ASSIGN(const std::string dir, seen.open(first_user));
  // overlayfs without an upper layer wants two: below a single one lies a folder that stays empty.
  std::vector<std::string> lower = layers;
  if (lower.size() == 1) {
    MK_TRY(make_dirs(layers_dir + "/../empty"));
    lower.push_back(layers_dir + "/../empty");
  }
  const std::string options = "lowerdir=" + join(lower, ":") + mount_options(label);
  const int code = options.size() < kOptionsMax ? mount_short(dir, target, options)
                                                : mount_many(dir, target, "", lower, "", label);
  if (code == 0) return ok();
  errno = code;
  return sys_error("mount the image on", target);
}

Result<bool> is_layer_mounted(const std::string& layer) {
  // A container's root may be mounted only in its own namespace, so the tables of all processes are read.
  MK_ASSIGN(const auto processes, list_store_directory("/proc"));
  const std::string name = layer.substr(0, kMountedLayerNameSize);
  for (const auto& process : processes) {
    if (!parse_int(process)) continue;
    if (read_file("/proc/" + process + "/mountinfo").value_or("").find(name) != std::string::npos)
      return true;
  }
  return false;
}

void unmount(const std::string& folder) {
  while (sys::umount2(folder, MNT_DETACH | UMOUNT_NOFOLLOW) == 0) {
  }
}

Result<void> map_mounts(const std::string& folder, std::vector<Mount>& mounts, std::int64_t first_user) {
  int number = 0;
  for (auto& mount : mounts) {
    if (mount.has_pod_ids || !mount.type.empty()) continue;
    const std::string target = folder + "/mounts/" + std::to_string(number++);
    MK_TRY(bind_mapped(mount.host_path, target, first_user));
    mount.host_path = target;
  }
  return ok();
}

Result<std::string> open_rootfs(const std::string& folder, std::int64_t first_user) {
  const std::string entry = entry_of(folder), target = entry + "/rootfs";
  const auto owner = static_cast<uid_t>(first_user);
  do {  // another container's end may take the folder of all of them away again
    MK_TRY(make_dirs(kEntries, 0711));
  } while (sys::mkdir(entry, 0700) != 0 && errno == ENOENT);
  MK_TRY(make_dirs(target, 0700));
  if (sys::chown(entry, owner, owner) != 0) return sys_error("chown", entry);
  if (sys::mount(folder + "/rootfs", target, nullptr, MS_BIND, nullptr) != 0)
    return sys_error("bind mount on", target);
  return target;
}

void release_mounts(const std::string& folder) {
  unmount(entry_of(folder) + "/rootfs");  // the folder stays: runc's exec begins in it
  for (const auto& name : names_in(folder + "/mounts")) {
    const std::string point = folder + "/mounts/" + name;  // a recursive bind of a volume
    if (make_private(point).ok()) unmount(point);
  }
}

Result<void> remove_rootfs(const std::string& folder) {
  unmount(folder + "/rootfs.layers");
  unmount(folder + "/rootfs");
  release_mounts(folder);
  sys::rmdir(entry_of(folder) + "/rootfs");
  sys::rmdir(entry_of(folder));
  sys::rmdir(kEntries);  // unless others are in it
  return remove_tree(folder);
}

Result<void> mount_shm(const std::string& folder, std::int64_t owner) {
  MK_TRY(make_dirs(folder));
  const std::string id = std::to_string(owner), options = "mode=1777,size=64m,uid=" + id + ",gid=" + id;
  if (sys::mount("shm", folder, "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, options) != 0)
    return sys_error("mount tmpfs on", folder);
  return ok();
}

Result<bool> is_image_mounted(const ImageStore& store, const std::string& id) {
  const auto layers = dynamic_cast<const ImageLayers&>(store).layer_folders(id);
  if (!layers || layers->empty()) return false;
  return is_layer_mounted(layers->front());
}

}  // namespace mk::runtime
