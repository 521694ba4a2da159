#include "volumes/sub_path.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "mk/base/c_string.h"
#include "mk/base/strings.h"
#include "mk/host/open_below.h"
#include "names/kubelet.h"

namespace mk::kubelet {

namespace {

int open_beneath(int root, const std::string& path, int flags) {
  return open_below(root, path, flags, WayOut::kRefused).release();
}

// Creates the missing directories of `path` below `root`, each inside the parent that was safely opened and
// with the mode of the volume itself: who may write there may write here.
bool make_beneath(int root, const std::string& path) {
  struct stat volume;
  if (::fstat(root, &volume) != 0) return false;
  const mode_t mode = volume.st_mode & 07777;
  std::string done;
  for (const auto part : split(path, '/')) {
    if (part.empty() || part == ".") continue;
    const UniqueFd parent(done.empty() ? ::dup(root) : open_beneath(root, done, O_PATH | O_DIRECTORY));
    if (!parent) return false;
    const std::string name(part);
    const bool made = ::mkdirat(parent.get(), name.c_str(), 0700) == 0;
    if (made ? !set_directory_mode(parent.get(), name, mode) : errno != EEXIST) return false;
    done += (done.empty() ? "" : "/") + name;
  }
  return true;
}

}  // namespace

bool set_directory_mode(int parent, const std::string& name, unsigned mode) {
  const UniqueFd directory(::openat(parent, name.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  if (!directory) return false;
  (void)::fchmod(directory.get(), mode);  // some file systems (vfat, CIFS) have no modes
  return true;
}

std::string check_sub_path(const std::string& sub_path) {
  if (!sub_path.empty() && sub_path.front() == '/') return "must not be an absolute path";
  if (has_nul(sub_path)) return "must not contain a NUL byte";
  if (sub_path.find('`') != std::string::npos) return "must not contain backticks";
  for (const auto part : split(sub_path, '/'))
    if (part == "..") return "must not contain '..'";
  return "";
}

Result<int> open_sub_path(const std::string& volume_root, const std::string& sub_path) {
  const int root = ::open(volume_root.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
  const auto error = [&](std::string_view what) {
    return Error(Reason::kInvalid,
                 fmt::format("{} subPath \"{}\" of {}: {}", what, sub_path, volume_root,
                             errno == EXDEV ? "it points outside the volume" : std::strerror(errno)));
  };
  if (root < 0) return error("open");
  int fd = open_beneath(root, sub_path, O_PATH);
  if (fd < 0 && errno == ENOENT && make_beneath(root, sub_path)) fd = open_beneath(root, sub_path, O_PATH);
  Result<int> result = fd;
  if (fd < 0) result = error("open");
  ::close(root);
  return result;
}

}  // namespace mk::kubelet
