#include "volumes/nested_mounts.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <filesystem>

#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "view/pod_view.h"
#include "volumes/sub_path.h"

namespace mk::kubelet {

namespace {

// The normalized mountPath, with a slash at both ends.
std::string mount_prefix(corev1::VolumeMount mount) {
  const std::string path = "/./" + std::string(mount.mount_path()) + "/";
  return std::filesystem::path(path).lexically_normal().string();
}

}  // namespace

std::vector<NestedMount> nested_mounts(corev1::Container container) {
  const std::vector<corev1::VolumeMount> mounts(container.volume_mounts().begin(),
                                                container.volume_mounts().end());
  std::vector<std::string> prefixes;
  prefixes.reserve(mounts.size());
  for (const auto mount : mounts) prefixes.push_back(mount_prefix(mount));
  std::vector<NestedMount> out;
  for (std::size_t index = 0; index < mounts.size(); ++index) {
    const std::string& inner = prefixes[index];
    corev1::VolumeMount outer;
    std::size_t length = 0;
    for (std::size_t other = 0; other < mounts.size(); ++other) {
      const std::string& prefix = prefixes[other];
      if (prefix.size() <= length || prefix == inner || !inner.starts_with(prefix)) continue;
      outer = mounts[other];
      length = prefix.size();
    }
    if (!outer || !outer.sub_path().empty() || !outer.sub_path_expr().empty()) continue;
    out.push_back({index, std::string(outer.name()), inner.substr(length, inner.size() - length - 1)});
  }
  return out;
}

std::set<std::string> mount_points_in(corev1::Pod pod, std::string_view volume) {
  std::set<std::string> out;
  for (const auto& container : all_containers(pod))
    for (auto& nested : nested_mounts(container.spec))
      if (nested.outer_volume == volume) out.insert(std::move(nested.path));
  return out;
}

Result<void> make_mount_point(const std::string& volume_root, const std::string& path,
                              const std::string& source) {
  const auto place = host::RelativePath::parse(path);
  if (!place.ok()) return Error(Reason::kInvalid, "a mount path " + place.error().message());
  const std::string name = place->name(), subject = volume_root + "/" + path;
  MK_ASSIGN(const UniqueFd parent, open_sub_path(volume_root, place->parent()));
  struct stat info;
  if (sys::stat(source, &info) != 0) return sys_error("stat", source);
  const bool directory = S_ISDIR(info.st_mode);
  // A link leads into the directory that the next update removes, which would take the mount with it.
  if (directory && sys::fstatat(parent.get(), name, &info) == 0 && S_ISLNK(info.st_mode))
    sys::unlinkat(parent.get(), name, 0);
  const int made = directory ? sys::mkdirat(parent.get(), name, 0755)
                             : sys::mknodat(parent.get(), name, S_IFREG | 0644, 0);
  if (made != 0 && errno != EEXIST) return sys_error("create the mount point", subject);
  return ok();
}

}  // namespace mk::kubelet
