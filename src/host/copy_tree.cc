#include "mk/host/copy_tree.h"

#include <fcntl.h>
#include <linux/limits.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include <filesystem>
#include <map>
#include <mutex>
#include <vector>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "mk/host/open_below.h"

namespace mk::host {
namespace {

// Holes stay holes.
Result<void> copy_file_content(const std::string& from, const std::string& to, off_t size) {
  const UniqueFd source(sys::open(from, O_RDONLY | O_NOFOLLOW | O_CLOEXEC));
  if (!source) return sys_error("open", from);
  const UniqueFd target(sys::open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!target || ::ftruncate(target.get(), size) != 0) return sys_error("create", to);
  for (off_t at = 0; (at = ::lseek(source.get(), at, SEEK_DATA)) >= 0;) {
    const off_t end = ::lseek(source.get(), at, SEEK_HOLE);
    if (end < 0 || ::lseek(target.get(), at, SEEK_SET) < 0 ||
        ::sendfile(target.get(), source.get(), &at,
                   static_cast<std::size_t>(std::min<off_t>(end - at, 1 << 30))) <= 0)
      return sys_error("write", to);
  }
  return errno == ENXIO ? ok() : sys_error("read", from);
}

// A pod may write to the target meanwhile, so each of its directories is used through a descriptor.
class TreeCopy {
 public:
  Result<void> run(const std::string& from, const std::string& to) {
    root_ = UniqueFd(sys::open(to, O_PATH | O_DIRECTORY | O_CLOEXEC));
    if (!root_) return sys_error("open", to);
    MK_TRY(copy_entries(from, ".", descriptor_path(root_.get())));
    // The list grows meanwhile.
    for (std::size_t i = 0; i < directories_.size(); ++i) {
      const Entry directory = directories_[i];
      MK_ASSIGN(const UniqueFd target, open_target(directory.relative));
      MK_TRY(copy_entries(directory.from, directory.relative, descriptor_path(target.get())));
      MK_TRY(copy_attributes(directory.from, descriptor_path(target.get()) + "/.", directory.info));
    }
    return ok();
  }

 private:
  struct Entry {
    std::string from, relative;
    std::string to;  // It is valid only while its directory is copied.
    struct stat info {};
  };

  Result<UniqueFd> open_target(const std::string& relative) const {
    UniqueFd out = open_below(root_.get(), relative, O_PATH | O_DIRECTORY, WayOut::kRefused);
    if (!out) return sys_error("open", relative);
    return out;
  }

  Result<void> link_to(const std::string& first, const Entry& entry) const {
    const std::size_t slash = first.rfind('/');
    MK_ASSIGN(const UniqueFd parent, open_target(first.substr(0, slash)));
    const bool is_linked = sys::link(descriptor_path(parent.get()) + first.substr(slash), entry.to) == 0;
    return is_linked ? ok() : sys_error("link", entry.relative);
  }

  Result<void> copy_entries(const std::string& from, const std::string& relative, const std::string& to) {
    std::error_code failed;
    for (std::filesystem::directory_iterator each(c_string(from), failed), end; !failed && each != end;
         each.increment(failed)) {
      const std::string name = each->path().filename();
      Entry entry{from + "/" + name, relative + "/" + name, to + "/" + name};
      if (sys::lstat(entry.from, &entry.info) != 0) {
        // overlayfs lists a whiteout as a device if only one layer has the directory.
        if (errno == ENOENT && each->is_character_file(failed)) continue;
        return sys_error("look at", entry.from);
      }
      if (!S_ISDIR(entry.info.st_mode)) {
        MK_TRY(copy_file(entry));
        continue;
      }
      if (sys::mkdir(entry.to, 0700) != 0) return sys_error("create", entry.to);
      directories_.push_back(std::move(entry));
    }
    return failed ? Error(Reason::kInternalError, "read " + from + ": " + failed.message()) : ok();
  }

  Result<void> copy_file(const Entry& entry) {
    const struct stat& info = entry.info;
    if (info.st_nlink > 1) {
      const auto [first, is_new] = linked_.try_emplace({info.st_dev, info.st_ino}, entry.relative);
      if (!is_new) return link_to(first->second, entry);
    }
    std::error_code failed;
    if (S_ISREG(info.st_mode))
      MK_TRY(copy_file_content(entry.from, entry.to, info.st_size));
    else if (S_ISLNK(info.st_mode))
      std::filesystem::copy_symlink(c_string(entry.from), c_string(entry.to), failed);
    else if (sys::mknod(entry.to, info.st_mode, info.st_rdev) != 0)
      return sys_error("create", entry.to);
    if (failed) return Error(Reason::kInternalError, "create " + entry.to + ": " + failed.message());
    return copy_attributes(entry.from, entry.to, info);
  }

  UniqueFd root_;
  std::vector<Entry> directories_;
  std::map<std::pair<dev_t, ino_t>, std::string> linked_;  // the first copy of each file with hard links
};

std::vector<std::string> attribute_names(const std::string& path) {
  std::string names(static_cast<std::size_t>(std::max<ssize_t>(0, sys::llistxattr(path, nullptr, 0))), '\0');
  const ssize_t listed = names.empty() ? 0 : sys::llistxattr(path, names.data(), names.size());
  if (listed <= 0) return {};
  const auto parts = split(std::string_view(names).substr(0, static_cast<std::size_t>(listed) - 1), '\0');
  return {parts.begin(), parts.end()};
}

// Unlike chmod(2), this follows no link that has taken the file's place.
int change_mode(const std::string& path, mode_t mode) {
  const UniqueFd file(sys::open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC));
  return file ? sys::chmod(descriptor_path(file.get()), mode) : -1;
}

// The copy has the first name while it is made, and the second one while its entries move up.
constexpr const char *kFilling = ".mk-filling", *kFilled = ".mk-filled";

bool wants_filling(const std::string& directory) {
  auto names = names_in(directory);
  std::erase(names, "lost+found");
  std::erase(names, kFilling);
  return names.empty() || std::ranges::count(names, kFilled) > 0;
}

Result<void> stage_copy(const std::string& from, int target) {
  MK_TRY(sys::remove_tree_at(target, kFilling));
  if (sys::mkdirat(target, kFilling, 0700) != 0) return sys_error("create", kFilling);
  const UniqueFd staged(sys::openat(target, kFilling, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!staged) return sys_error("open", kFilling);
  MK_TRY(copy_tree(from, descriptor_path(staged.get())));
  if (!names_in(from).empty() && ::syncfs(staged.get()) != 0) return sys_error("flush", kFilling);
  return sys::renameat(target, kFilling, target, kFilled) == 0 ? ok() : sys_error("rename", kFilling);
}

}  // namespace

// The owner comes before the rest, because a change of it clears the set-user-ID bit and file capabilities.
Result<void> copy_attributes(const std::string& from, const std::string& to, const struct stat& info) {
  for (const std::string& name : attribute_names(to)) sys::lremovexattr(to, name);
  const timespec times[] = {info.st_atim, info.st_mtim};
  if (sys::lchown(to, info.st_uid, info.st_gid) != 0 ||
      (!S_ISLNK(info.st_mode) && change_mode(to, info.st_mode & 07777) != 0) || sys::lutimens(to, times) != 0)
    return sys_error("set the attributes of", to);
  for (const std::string& name : attribute_names(from)) {
    std::vector<char> value(XATTR_SIZE_MAX);
    const ssize_t size = sys::lgetxattr(from, name, value.data(), value.size());
    // As with cp, an attribute that the target's file system refuses is dropped.
    if (size >= 0) sys::lsetxattr(to, name, value.data(), static_cast<std::size_t>(size), 0);
  }
  return ok();
}

Result<void> copy_tree(const std::string& from, const std::string& to) {
  return TreeCopy().run(from, to);
}

Result<void> fill_if_empty(const std::string& from, const std::string& to) {
  if (!wants_filling(to)) return ok();
  // Two containers may start on one new volume.
  static std::mutex mutex;
  const std::lock_guard lock(mutex);
  const UniqueFd target(sys::open(to, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!target) return sys_error("open", to);
  const std::string root = descriptor_path(target.get());
  if (!wants_filling(root)) return ok();
  struct stat info {};
  if (sys::fstatat(target.get(), kFilled, &info) != 0) MK_TRY(stage_copy(from, target.get()));
  const UniqueFd staged(sys::openat(target.get(), kFilled, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!staged) return sys_error("open", to + "/" + kFilled);
  for (const std::string& name : names_in(descriptor_path(staged.get())))
    if (sys::renameat(staged.get(), name, target.get(), name) != 0) return sys_error("move", to + "/" + name);
  if (sys::stat(from, &info) != 0) return sys_error("look at", from);
  MK_TRY(copy_attributes(from + "/.", root + "/.", info));
  if (sys::unlinkat(target.get(), kFilled, AT_REMOVEDIR) != 0) return sys_error("remove", to + "/" + kFilled);
  return ::fsync(target.get()) == 0 ? ok() : sys_error("flush", to);
}

}  // namespace mk::host
