#include "volumes/ownership.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "files/open_below.h"
#include "files/walk_tree.h"

namespace mk::kubelet {

std::optional<std::int64_t> fs_group(const Json& pod) {
  if (api::find(pod, "spec.securityContext.fsGroup") == nullptr) return std::nullopt;
  return api::num(pod, "spec.securityContext.fsGroup");
}

Result<void> own_by_group(const std::string& path, std::int64_t gid) {
  struct stat info;
  if (::stat(path.c_str(), &info) != 0)
    return Error(Reason::kInternalError, "stat " + path + ": " + std::strerror(errno));
  if (::chown(path.c_str(), static_cast<uid_t>(-1), static_cast<gid_t>(gid)) != 0)
    return Error(Reason::kInternalError, "chown " + path + ": " + std::strerror(errno));
  ::chmod(path.c_str(), (info.st_mode & 07777) | 0070 | S_ISGID);
  return ok();
}

bool owned_by_group(const std::string& path, std::int64_t gid) {
  struct stat info;
  constexpr mode_t kWanted = 0070 | S_ISGID;
  return ::stat(path.c_str(), &info) == 0 && info.st_gid == static_cast<gid_t>(gid) &&
         (info.st_mode & kWanted) == kWanted;
}

// Running pods may share the volume, so every change goes through a descriptor that no link has led to.
Result<void> own_tree_by_group(const std::string& path, std::int64_t gid) {
  Result<void> out = ok();
  const auto own = [&](int directory, const char* name, const struct stat&) {
    const UniqueFd entry(::openat(directory, name, O_PATH | O_NOFOLLOW | O_CLOEXEC));
    if (!entry && errno == ENOENT) return;
    struct stat info {};
    if (!entry || ::fstat(entry.get(), &info) != 0 ||
        ::fchownat(entry.get(), "", static_cast<uid_t>(-1), static_cast<gid_t>(gid), AT_EMPTY_PATH) != 0) {
      out =
          Error(Reason::kInternalError, fmt::format("chown {} in {}: {}", name, path, std::strerror(errno)));
      return;
    }
    if (!S_ISDIR(info.st_mode) && !S_ISREG(info.st_mode)) return;
    const mode_t more = S_ISDIR(info.st_mode) ? 0070 | S_ISGID : 0060;
    ::chmod(descriptor_path(entry.get()).c_str(), (info.st_mode & 07777) | more);
  };
  const int code = walk_tree(path, own);
  if (code != 0) return Error(Reason::kInternalError, "walk " + path + ": " + std::strerror(code));
  return out;
}

}  // namespace mk::kubelet
