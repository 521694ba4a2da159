// Preloaded into mk. While the file MK_HOLD_THAW exists, the thread that would thaw a pod writes "held" to it
// and waits.
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>

namespace {

bool is_freezer(int fd) {
  char link[64], target[4096] = {};
  std::snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  return ::readlink(link, target, sizeof target - 1) > 0 &&
         (std::strstr(target, "/freezer.state") != nullptr ||
          std::strstr(target, "/cgroup.freeze") != nullptr) &&
         std::strstr(target, "/pod") != nullptr;
}

}  // namespace

extern "C" ssize_t write(int fd, const void* data, size_t size) {
  const bool thaws =
      (size == 6 && std::memcmp(data, "THAWED", 6) == 0) || (size == 1 && std::memcmp(data, "0", 1) == 0);
  const char* hold = thaws && is_freezer(fd) ? std::getenv("MK_HOLD_THAW") : nullptr;
  if (const int file = hold == nullptr ? -1 : ::open(hold, O_WRONLY); file >= 0) {
    ::syscall(SYS_write, file, "held", 4);
    ::close(file);
    while (::access(hold, F_OK) == 0) ::usleep(10000);
  }
  return ::syscall(SYS_write, fd, data, size);
}
