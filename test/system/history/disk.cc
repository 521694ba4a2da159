// Loaded with LD_PRELOAD, this library slows or fails the syncs of a process. The file MK_DISK_FAULT holds
// the delay of each sync in milliseconds, or -1 for EIO.
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>

namespace {

int sync_with_fault(long call, int fd) {
  std::array<char, 16> text{};
  const char* path = std::getenv("MK_DISK_FAULT");
  if (const int file = path == nullptr ? -1 : ::open(path, O_RDONLY | O_CLOEXEC); file >= 0) {
    if (::read(file, text.data(), text.size() - 1) < 0) text[0] = 0;
    ::close(file);
  }
  const long delay = std::strtol(text.data(), nullptr, 10);
  if (delay < 0) {
    errno = EIO;
    return -1;
  }
  if (delay > 0) ::usleep(static_cast<useconds_t>(delay * 1000));
  return static_cast<int>(::syscall(call, fd));
}

}  // namespace

extern "C" int fsync(int fd) {
  return sync_with_fault(SYS_fsync, fd);
}

extern "C" int fdatasync(int fd) {
  return sync_with_fault(SYS_fdatasync, fd);
}
