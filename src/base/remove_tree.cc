#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <cstring>
#include <vector>

#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "mk/base/sys_error.h"
#include "mk/base/unique_fd.h"

namespace mk {
namespace {

// A pod chooses how deep its volumes are, so the walk does not recurse, builds no paths and keeps one
// directory open. It leaves mount points alone, goes on after an error and reports the first one.
class TreeRemover {
 public:
  TreeRemover(int root, dev_t device) : root_(root), device_(device) {}

  Result<void> remove(const std::string& path) {
    if (needs_emptying(path.c_str())) enter(path);
    while (!levels_.empty()) {
      auto& pending = levels_.back().pending;
      if (pending.empty()) {
        leave();
        continue;
      }
      const std::string name = std::move(pending.back());
      pending.pop_back();
      enter(name);
    }
    return result_;
  }

 private:
  struct Level {
    std::string name;
    ino_t inode;
    std::vector<std::string> pending;  // subdirectories that are not empty
  };
  static constexpr int kOpenFlags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;

  int here() const { return levels_.empty() ? root_ : current_.get(); }

  void fail(std::string_view name, int code) {
    if (code == ENOENT || !result_.ok()) return;
    std::string text = "remove ";
    for (const Level& level : levels_)
      if (text.size() < PATH_MAX) text.append(level.name).append(text.size() < PATH_MAX - 1 ? "/" : "/.../");
    text.append(name).append(": ").append(code == EBUSY ? "it is a mount point" : std::strerror(code));
    result_ = Error(code == EBUSY ? Reason::kConflict : Reason::kInternalError, std::move(text));
  }

  // Removes the entry unless it is a directory with content.
  bool needs_emptying(const char* name) {
    struct stat info {};
    if (::fstatat(here(), name, &info, AT_SYMLINK_NOFOLLOW) != 0) {
      fail(name, errno);
    } else if (S_ISDIR(info.st_mode) && info.st_dev != device_) {  // an overlay's files have other devices
      fail(name, EBUSY);
    } else if (::unlinkat(here(), name, S_ISDIR(info.st_mode) ? AT_REMOVEDIR : 0) != 0) {
      // A bind mount may have the device of its parent. The kernel says EBUSY for it before it says
      // ENOTEMPTY.
      if (S_ISDIR(info.st_mode) && errno != EBUSY) return true;
      fail(name, errno);
    }
    return false;
  }

  void enter(const std::string& name) {
    UniqueFd directory(::openat(here(), name.c_str(), kOpenFlags));
    struct stat info {};
    // Looking up "." needs the same permission as the way back through "..".
    if (directory.get() < 0 || ::fstatat(directory.get(), ".", &info, 0) != 0) return fail(name, errno);
    if (info.st_dev != device_) return fail(name, EBUSY);
    const int copy = ::fcntl(directory.get(), F_DUPFD_CLOEXEC, 0);
    DIR* entries = copy < 0 ? nullptr : ::fdopendir(copy);
    if (entries == nullptr) {
      fail(name, errno);
      if (copy >= 0) ::close(copy);
      return;
    }
    current_ = std::move(directory);
    levels_.push_back({name, info.st_ino, {}});
    while (const dirent* entry = ::readdir(entries)) {
      const std::string_view child = entry->d_name;
      if (child != "." && child != ".." && needs_emptying(entry->d_name))
        levels_.back().pending.emplace_back(child);
    }
    ::closedir(entries);
  }

  void leave() {
    const std::string name = std::move(levels_.back().name);
    levels_.pop_back();
    if (!levels_.empty()) {
      current_ = UniqueFd(::openat(current_.get(), "..", kOpenFlags));
      struct stat info {};
      // If the directory was moved meanwhile, its parent may be outside the tree.
      if (current_.get() < 0 || ::fstat(current_.get(), &info) != 0 || info.st_dev != device_ ||
          info.st_ino != levels_.back().inode) {
        fail(name, ESTALE);
        levels_.clear();
        return;
      }
    }
    if (::unlinkat(here(), name.c_str(), AT_REMOVEDIR) != 0) fail(name, errno);
  }

  const int root_;
  const dev_t device_;
  UniqueFd current_;
  std::vector<Level> levels_;
  Result<void> result_;
};

}  // namespace

Result<void> remove_tree(const std::string& path) {
  if (has_nul(path)) return Error(Reason::kInvalid, "remove: the path contains a NUL byte");
  const auto slash = path.rfind('/');
  struct stat parent {};
  if (::stat(slash == std::string::npos ? "." : path.substr(0, slash + 1).c_str(), &parent) != 0) return ok();
  return TreeRemover(AT_FDCWD, parent.st_dev).remove(path);
}

Result<void> sys::remove_tree_at(int directory, const std::string& name) {
  if (!is_file_name(name)) return Error(Reason::kInvalid, "remove: the name is not a file name");
  struct ::stat parent {};
  if (::fstat(directory, &parent) != 0) return sys_error("remove", name);
  return TreeRemover(directory, parent.st_dev).remove(name);
}

}  // namespace mk
