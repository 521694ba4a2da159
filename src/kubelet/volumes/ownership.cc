#include "volumes/ownership.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "mk/base/log.h"
#include "mk/base/sys.h"
#include "mk/host/open_below.h"
#include "mk/host/walk_tree.h"

namespace mk::kubelet {

namespace {

// The permissions that fsGroup adds. Links have none, and device nodes keep theirs.
mode_t group_bits(const struct stat& info) {
  if (S_ISDIR(info.st_mode)) return 0770 | S_ISGID;
  return S_ISREG(info.st_mode) || S_ISFIFO(info.st_mode) || S_ISSOCK(info.st_mode) ? 0660 : 0;
}

bool is_owned(const struct stat& info, std::int64_t gid) {
  return info.st_gid == static_cast<gid_t>(gid) && (info.st_mode & group_bits(info)) == group_bits(info);
}

}  // namespace

std::optional<std::int64_t> fs_group(corev1::Pod pod) {
  return pod.spec().security_context().fs_group();
}

Result<void> own_by_group(const std::string& path, std::int64_t gid) {
  struct stat info;
  if (sys::stat(path, &info) != 0)
    return Error(Reason::kInternalError, "stat " + path + ": " + std::strerror(errno));
  if (sys::chown(path, static_cast<uid_t>(-1), static_cast<gid_t>(gid)) != 0)
    return Error(Reason::kInternalError, "chown " + path + ": " + std::strerror(errno));
  sys::chmod(path, (info.st_mode & 07777) | 0070 | S_ISGID);
  return ok();
}

// Running pods may share the volume, so every change goes through a descriptor that no link has led to. The
// root comes last: after an interrupted walk it must not tell OnRootMismatch that the work is done.
Result<void> own_tree_by_group(const std::string& path, std::int64_t gid) {
  std::string problem;
  constexpr int kHandle = O_PATH | O_NOFOLLOW | O_CLOEXEC;
  const auto own = [&](const UniqueFd& entry, std::string_view name) {
    struct stat info {};
    if (!entry || ::fstat(entry.get(), &info) != 0 || is_owned(info, gid)) return;
    if (::fchownat(entry.get(), "", static_cast<uid_t>(-1), static_cast<gid_t>(gid), AT_EMPTY_PATH) != 0)
      problem = fmt::format("chown {}: {}", name, std::strerror(errno));
    if (const mode_t bits = group_bits(info); bits != 0)
      sys::chmod(descriptor_path(entry.get()), (info.st_mode & 07777) | bits);
  };
  const int code = walk_tree(path, [&](int directory, const char* name, const struct stat& info) {
    if (directory != AT_FDCWD && !is_owned(info, gid))
      own(UniqueFd(sys::openat(directory, name, kHandle)), name);
  });
  if (code != 0) return Error(Reason::kInternalError, "walk " + path + ": " + std::strerror(code));
  own(UniqueFd(sys::open(path, kHandle)), path);
  if (!problem.empty())
    Log("kubelet").warn("fsGroup was not applied to every file", "volume", path, "error", problem);
  return ok();
}

Result<void> apply_fs_group(const std::string& path, corev1::Pod pod) {
  const auto gid = fs_group(pod);
  struct stat info;
  const bool lazily = pod.spec().security_context().fs_group_change_policy() ==
                      corev1::PodFSGroupChangePolicy::kOnRootMismatch;
  if (!gid || (lazily && sys::stat(path, &info) == 0 && is_owned(info, *gid))) return ok();
  return own_tree_by_group(path, *gid);
}

}  // namespace mk::kubelet
