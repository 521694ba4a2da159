#include "mk/host/walk_tree.h"

#include <dirent.h>
#include <fcntl.h>

#include <cerrno>
#include <memory>
#include <string_view>
#include <vector>

#include "mk/base/sys.h"
#include "mk/base/unique_fd.h"

namespace mk::host {
namespace {

// Directories below this depth are closed while their subdirectories are walked, and reopened through "..".
constexpr std::size_t kOpenLevelsMax = 64;

class TreeWalk {
 public:
  explicit TreeWalk(const TreeVisitor& visit) : visit_(visit) {}

  int run(const std::string& path) {
    struct stat info {};
    if (sys::lstat(path, &info) != 0) return errno;
    visit_(AT_FDCWD, path.c_str(), info);
    device_ = info.st_dev;
    enter(AT_FDCWD, path);
    while (!levels_.empty()) {
      Level& level = levels_.back();
      if (level.subdirectories.empty()) {
        leave();
        continue;
      }
      const std::string name = std::move(level.subdirectories.back());
      level.subdirectories.pop_back();
      enter(level.fd.get(), name);
    }
    return error_;
  }

 private:
  struct Level {
    UniqueFd fd;
    ino_t inode = 0;
    std::vector<std::string> subdirectories;  // not yet entered
  };

  // An entry that was removed or replaced meanwhile is no error.
  void note_error() {
    if (error_ == 0 && errno != ENOENT && errno != ENOTDIR && errno != ELOOP) error_ = errno;
  }

  void enter(int parent, const std::string& name) {
    Level level;
    level.fd = UniqueFd(::openat(parent, name.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    struct stat info {};
    if (!level.fd || ::fstat(level.fd.get(), &info) != 0) return note_error();
    if (info.st_dev != device_) return;
    level.inode = info.st_ino;
    visit_entries(level);
    if (level.subdirectories.empty()) return;
    if (levels_.size() > kOpenLevelsMax) levels_.back().fd.reset();
    levels_.push_back(std::move(level));
  }

  void visit_entries(Level& level) {
    UniqueFd copy(::fcntl(level.fd.get(), F_DUPFD_CLOEXEC, 0));
    const std::unique_ptr<DIR, int (*)(DIR*)> entries(copy ? ::fdopendir(copy.get()) : nullptr, ::closedir);
    if (!entries) return note_error();
    (void)copy.release();
    while (const dirent* entry = ::readdir(entries.get())) {
      const std::string_view name = entry->d_name;
      struct stat info {};
      if (name == "." || name == ".." ||
          ::fstatat(level.fd.get(), entry->d_name, &info, AT_SYMLINK_NOFOLLOW) != 0)
        continue;
      visit_(level.fd.get(), entry->d_name, info);
      if (S_ISDIR(info.st_mode) && info.st_dev == device_) level.subdirectories.emplace_back(name);
    }
  }

  void leave() {
    const UniqueFd child = std::move(levels_.back().fd);
    levels_.pop_back();
    if (levels_.empty() || levels_.back().fd) return;
    UniqueFd parent(::openat(child.get(), "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    struct stat info {};
    if (parent && ::fstat(parent.get(), &info) == 0 && info.st_dev == device_ &&
        info.st_ino == levels_.back().inode) {
      levels_.back().fd = std::move(parent);
      return;
    }
    // The child was moved, so ".." leads elsewhere. The walk continues in the deepest open directory.
    levels_.resize(kOpenLevelsMax);
    if (error_ == 0) error_ = EAGAIN;
  }

  const TreeVisitor& visit_;
  dev_t device_ = 0;
  std::vector<Level> levels_;
  int error_ = 0;
};

}  // namespace

int walk_tree(const std::string& path, const TreeVisitor& visit) {
  return TreeWalk(visit).run(path);
}

}  // namespace mk::host
