#include "mk/base/sys.h"

#include <arpa/inet.h>
#include <sys/inotify.h>
#include <sys/mount.h>
#include <sys/xattr.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>

#include "mk/base/assert.h"

// The calls allocate nothing, so a child process may use them between fork() and exec().
namespace mk::sys {
namespace {

bool accepts(const auto&... arguments) {
  if ((arguments.is_valid() && ...)) return true;
  errno = EINVAL;
  return false;
}

}  // namespace

const char* FileName::get() const {
  MK_ASSERT(is_valid());
  return name_.data();
}

int open(CString path, int flags, mode_t mode) {
  return accepts(path) ? ::open(path.get(), flags, mode) : -1;
}
DIR* opendir(CString path) {
  return accepts(path) ? ::opendir(path.get()) : nullptr;
}
int access(CString path, int mode) {
  return accepts(path) ? ::access(path.get(), mode) : -1;
}
int stat(CString path, struct ::stat* info) {
  return accepts(path) ? ::stat(path.get(), info) : -1;
}
int lstat(CString path, struct ::stat* info) {
  return accepts(path) ? ::lstat(path.get(), info) : -1;
}
int statvfs(CString path, struct ::statvfs* info) {
  return accepts(path) ? ::statvfs(path.get(), info) : -1;
}
ssize_t readlink(CString path, char* target, std::size_t size) {
  return accepts(path) ? ::readlink(path.get(), target, size) : -1;
}
int mkdir(CString path, mode_t mode) {
  return accepts(path) ? ::mkdir(path.get(), mode) : -1;
}
int mknod(CString path, mode_t mode, dev_t device) {
  return accepts(path) ? ::mknod(path.get(), mode, device) : -1;
}
int symlink(CString target, CString path) {
  return accepts(target, path) ? ::symlink(target.get(), path.get()) : -1;
}
int link(CString from, CString to) {
  return accepts(from, to) ? ::link(from.get(), to.get()) : -1;
}
int rename(CString from, CString to) {
  return accepts(from, to) ? ::rename(from.get(), to.get()) : -1;
}
int unlink(CString path) {
  return accepts(path) ? ::unlink(path.get()) : -1;
}
int rmdir(CString path) {
  return accepts(path) ? ::rmdir(path.get()) : -1;
}
int chdir(CString path) {
  return accepts(path) ? ::chdir(path.get()) : -1;
}
int chmod(CString path, mode_t mode) {
  return accepts(path) ? ::chmod(path.get(), mode) : -1;
}
int chown(CString path, uid_t user, gid_t group) {
  return accepts(path) ? ::chown(path.get(), user, group) : -1;
}
int lchown(CString path, uid_t user, gid_t group) {
  return accepts(path) ? ::lchown(path.get(), user, group) : -1;
}
int lutimens(CString path, const timespec* times) {
  return accepts(path) ? ::utimensat(AT_FDCWD, path.get(), times, AT_SYMLINK_NOFOLLOW) : -1;
}
ssize_t llistxattr(CString path, char* names, std::size_t size) {
  return accepts(path) ? ::llistxattr(path.get(), names, size) : -1;
}
ssize_t lgetxattr(CString path, CString name, void* value, std::size_t size) {
  return accepts(path, name) ? ::lgetxattr(path.get(), name.get(), value, size) : -1;
}
int lsetxattr(CString path, CString name, const void* value, std::size_t size, int flags) {
  return accepts(path, name) ? ::lsetxattr(path.get(), name.get(), value, size, flags) : -1;
}
int lremovexattr(CString path, CString name) {
  return accepts(path, name) ? ::lremovexattr(path.get(), name.get()) : -1;
}
int mount(CString source, CString target, CString type, unsigned long flags, CString options) {
  return accepts(source, target, type, options)
             ? ::mount(source.get(), target.get(), type.get(), flags, options.get())
             : -1;
}
int umount2(CString path, int flags) {
  return accepts(path) ? ::umount2(path.get(), flags) : -1;
}
int inotify_add_watch(int notify, CString path, std::uint32_t events) {
  return accepts(path) ? ::inotify_add_watch(notify, path.get(), events) : -1;
}
int setenv(CString name, CString value, int overwrite) {
  return accepts(name, value) ? ::setenv(name.get(), value.get(), overwrite) : -1;
}
int inet_pton(int family, CString text, void* address) {
  return accepts(text) ? ::inet_pton(family, text.get(), address) : -1;
}
int openat(int directory, FileName name, int flags, mode_t mode) {
  return accepts(name) ? ::openat(directory, name.get(), flags | O_NOFOLLOW, mode) : -1;
}
int fstatat(int directory, FileName name, struct ::stat* info) {
  return accepts(name) ? ::fstatat(directory, name.get(), info, AT_SYMLINK_NOFOLLOW) : -1;
}
ssize_t readlinkat(int directory, FileName name, char* target, std::size_t size) {
  return accepts(name) ? ::readlinkat(directory, name.get(), target, size) : -1;
}
int mkdirat(int directory, FileName name, mode_t mode) {
  return accepts(name) ? ::mkdirat(directory, name.get(), mode) : -1;
}
int mknodat(int directory, FileName name, mode_t mode, dev_t device) {
  return accepts(name) ? ::mknodat(directory, name.get(), mode, device) : -1;
}
int symlinkat(CString target, int directory, FileName name) {
  return accepts(target, name) ? ::symlinkat(target.get(), directory, name.get()) : -1;
}
int linkat(int from_directory, FileName from, int to_directory, FileName to) {
  return accepts(from, to) ? ::linkat(from_directory, from.get(), to_directory, to.get(), 0) : -1;
}
int renameat(int from_directory, FileName from, int to_directory, FileName to, unsigned flags) {
  return accepts(from, to) ? ::renameat2(from_directory, from.get(), to_directory, to.get(), flags) : -1;
}
int unlinkat(int directory, FileName name, int flags) {
  return accepts(name) ? ::unlinkat(directory, name.get(), flags) : -1;
}
int fchmodat(int directory, FileName name, mode_t mode) {
  return accepts(name) ? ::fchmodat(directory, name.get(), mode, AT_SYMLINK_NOFOLLOW) : -1;
}
int fchownat(int directory, FileName name, uid_t user, gid_t group) {
  return accepts(name) ? ::fchownat(directory, name.get(), user, group, AT_SYMLINK_NOFOLLOW) : -1;
}
int utimensat(int directory, FileName name, const timespec* times) {
  return accepts(name) ? ::utimensat(directory, name.get(), times, AT_SYMLINK_NOFOLLOW) : -1;
}

}  // namespace mk::sys
