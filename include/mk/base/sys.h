#pragma once

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cstdint>

#include "mk/base/c_string.h"
#include "mk/base/result.h"

// The calls of the C library that take a path or a name. Each returns and sets errno as its namesake does,
// and fails with EINVAL if an argument is not valid. scripts/tidy.py refuses the namesakes.
namespace mk::sys {

// These calls are for paths that mk or the administrator has chosen, and for hostPath volumes.
int open(CString path, int flags, mode_t mode = 0);
DIR* opendir(CString path);
int access(CString path, int mode);
int stat(CString path, struct ::stat* info);
int lstat(CString path, struct ::stat* info);
int statvfs(CString path, struct ::statvfs* info);
ssize_t readlink(CString path, char* target, std::size_t size);
int mkdir(CString path, mode_t mode);
int mknod(CString path, mode_t mode, dev_t device);
int symlink(CString target, CString path);
int link(CString from, CString to);
int rename(CString from, CString to);
int unlink(CString path);
int rmdir(CString path);
int chdir(CString path);
int chmod(CString path, mode_t mode);
int chown(CString path, uid_t user, gid_t group);
int lchown(CString path, uid_t user, gid_t group);
int lutimens(CString path, const timespec* times);
ssize_t llistxattr(CString path, char* names, std::size_t size);
ssize_t lgetxattr(CString path, CString name, void* value, std::size_t size);
int lsetxattr(CString path, CString name, const void* value, std::size_t size, int flags);
int lremovexattr(CString path, CString name);
int mount(CString source, CString target, CString type, unsigned long flags, CString options);
int umount2(CString path, int flags);
int inotify_add_watch(int notify, CString path, std::uint32_t events);
int setenv(CString name, CString value, int overwrite);
int inet_pton(int family, CString text, void* address);

// An entry of an open directory, or "." for the directory itself. It borrows the text.
class FileName {
 public:
  FileName(const char* name) : name_(name) {}
  FileName(const std::string& name) : name_(name) {}

  bool is_valid() const { return name_ == "." || is_file_name(name_); }
  const char* get() const;

 private:
  std::string_view name_;  // followed by NUL
};

// These calls are for names from an object, a pod, a node, an image or a backup. None follows a symbolic
// link, so none can leave its directory. mk/host/relative_path.h handles paths of several names.
int openat(int directory, FileName name, int flags, mode_t mode = 0);
int fstatat(int directory, FileName name, struct ::stat* info);
ssize_t readlinkat(int directory, FileName name, char* target, std::size_t size);
int mkdirat(int directory, FileName name, mode_t mode);
int mknodat(int directory, FileName name, mode_t mode, dev_t device);
int symlinkat(CString target, int directory, FileName name);
int linkat(int from_directory, FileName from, int to_directory, FileName to);
int renameat(int from_directory, FileName from, int to_directory, FileName to, unsigned flags = 0);
int unlinkat(int directory, FileName name, int flags);
int fchmodat(int directory, FileName name, mode_t mode);
int fchownat(int directory, FileName name, uid_t user, gid_t group);
int utimensat(int directory, FileName name, const timespec* times);
// Removes the entry and everything below it, as remove_tree() does. It refuses ".".
Result<void> remove_tree_at(int directory, const std::string& name);

}  // namespace mk::sys
