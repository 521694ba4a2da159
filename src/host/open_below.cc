#include "mk/host/open_below.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include <cerrno>
#include <climits>
#include <vector>

#include "mk/base/strings.h"
#include "mk/base/sys.h"

namespace mk::host {
namespace {

constexpr int kLinksInPath = 40;  // in one path, as Linux has it

// One name at a time, each opened in the folder before it. The kernel follows no link and is never asked for
// "..", so whatever is renamed meanwhile cannot lead outside.
class PathWalk {
 public:
  PathWalk(int root, WayOut way_out) : root_(root), way_out_(way_out) {}

  // 0, or an errno.
  int open(std::string_view path, int flags, UniqueFd& out) {
    if (const int code = go_on_with(path); code != 0) return code;
    while (!ahead_.empty()) {
      const std::string name = std::move(ahead_.back());
      ahead_.pop_back();
      if (name.empty() || name == ".") continue;
      if (const int code = name == ".." ? go_up() : enter(name, flags, out); code != 0 || out) return code;
    }
    out = UniqueFd(::openat(here(), ".", flags));
    return out ? 0 : errno;
  }

 private:
  int here() const { return behind_.empty() ? root_ : behind_.back().get(); }

  int go_on_with(std::string_view path) {
    if (path.empty()) return ENOENT;
    if (has_nul(path)) return EINVAL;
    if (path.size() >= PATH_MAX) return ENAMETOOLONG;
    if (path.front() == '/') {
      if (way_out_ == WayOut::kRefused) return EXDEV;
      behind_.clear();
    }
    const auto names = split(path, '/');
    for (auto name = names.rbegin(); name != names.rend(); ++name) ahead_.emplace_back(*name);
    return 0;
  }

  int go_up() {
    if (behind_.empty()) return way_out_ == WayOut::kRefused ? EXDEV : 0;
    behind_.pop_back();
    return 0;
  }

  int follow(int link) {
    if (++links_ > kLinksInPath) return ELOOP;
    std::string target(PATH_MAX, '\0');
    const ssize_t size = ::readlinkat(link, "", target.data(), target.size());
    if (size < 0) return errno;
    target.resize(static_cast<std::size_t>(size));
    return go_on_with(target);
  }

  // `out` is set where the name is the path's last.
  int enter(const std::string& name, int flags, UniqueFd& out) {
    UniqueFd next(::openat(here(), name.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
    struct stat info {};
    if (!next || ::fstat(next.get(), &info) != 0) return errno;
    if (S_ISLNK(info.st_mode)) return follow(next.get());
    if (S_ISDIR(info.st_mode)) {
      behind_.push_back(std::move(next));
      return 0;
    }
    if (!ahead_.empty() || (flags & O_DIRECTORY) != 0) return ENOTDIR;
    // With O_PATH a second look would open a link that has taken the file's place.
    out = (flags & O_PATH) != 0 ? std::move(next)
                                : UniqueFd(::openat(here(), name.c_str(), flags | O_NOFOLLOW));
    return out ? 0 : errno;
  }

  const int root_;
  const WayOut way_out_;
  std::vector<std::string> ahead_;  // the next name is the last one
  std::vector<UniqueFd> behind_;    // the folders between the root and here
  int links_ = 0;
};

}  // namespace

UniqueFd walk_below(int folder, const std::string& path, int flags, WayOut way_out) {
  UniqueFd out;
  const int code = PathWalk(folder, way_out).open(path, flags | O_CLOEXEC, out);
  errno = code;
  return out;
}

UniqueFd open_below(int folder, const std::string& path, int flags, WayOut way_out) {
  if (has_nul(path)) {
    errno = EINVAL;
    return {};
  }
  open_how how{};
  how.flags = static_cast<unsigned>(flags | O_CLOEXEC);
  how.resolve = RESOLVE_NO_MAGICLINKS | (way_out == WayOut::kRefused ? RESOLVE_BENEATH : RESOLVE_IN_ROOT);
  UniqueFd out(static_cast<int>(::syscall(SYS_openat2, folder, path.c_str(), &how, sizeof how)));
  // ENOSYS: Linux has it since 5.6. EAGAIN: there is ".." on the way, and something was renamed or mounted
  // meanwhile, anywhere on the machine.
  if (!out && (errno == ENOSYS || errno == EAGAIN)) return walk_below(folder, path, flags, way_out);
  return out;
}

UniqueFd open_regular_below(int folder, const std::string& path, WayOut way_out) {
  const UniqueFd found = open_below(folder, path, O_PATH, way_out);
  struct stat info {};
  if (!found || ::fstat(found.get(), &info) != 0) return {};
  if (!S_ISREG(info.st_mode)) {
    errno = ENODEV;
    return {};
  }
  // O_NONBLOCK: a lease that a container holds on the file must not delay the caller.
  return UniqueFd(::open(descriptor_path(found.get()).c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
}

UniqueFd open_regular(const std::string& path) {
  const auto name = path.rfind('/') + 1;
  const UniqueFd folder(sys::open(path.substr(0, name), O_PATH | O_DIRECTORY | O_CLOEXEC));
  return folder ? open_regular_below(folder.get(), path.substr(name), WayOut::kRefused) : UniqueFd();
}

std::string descriptor_path(int fd) {
  return "/proc/self/fd/" + std::to_string(fd);
}

}  // namespace mk::host
