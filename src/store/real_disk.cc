#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "mk/base/disk_space.h"
#include "mk/base/sys.h"
#include "mk/store/disk.h"
#include "paths.h"

namespace mk::store {
namespace {

std::uint64_t inodes_left(const std::string& path) {
  const auto space = disk_space(existing_part(path));
  return space.ok() && space->inodes > 0 ? static_cast<std::uint64_t>(space->free_inodes) : UINT64_MAX;
}

Error system_error(const char* what, const std::string& path) {
  const int code = errno;
  const std::string text = std::string(what) + " " + path + ": " + std::strerror(code);
  switch (code) {
    case ENOSPC:
    case EDQUOT:
      return Error(Failure::kDiskFull,
                   text + (inodes_left(path) == 0 ? "; the disk has no free inode, so delete some files"
                                                  : "; free some space"));
    case ENOENT:
    case ENOTDIR:
      return Error(Reason::kNotFound, text);
    case EACCES:
    case EPERM:
    case EROFS:
      return Error(Reason::kForbidden, text + "; is the data directory writable?");
    default:
      return Error(Reason::kInternalError, text);
  }
}

class RealFile : public File {
 public:
  RealFile(int fd, std::string path) : fd_(fd), path_(std::move(path)) {}
  ~RealFile() override {
    // Closing is not enough: a child of another thread shares the lock until it calls exec.
    if (is_locked_) set_lock(F_UNLCK);
    ::close(fd_);
    end_bypass();
  }

  Result<std::size_t> read(std::uint64_t offset, char* out, std::size_t size) override {
    std::size_t got = 0;
    while (got < size) {
      const ssize_t part = ::pread(fd_, out + got, size - got, static_cast<off_t>(offset + got));
      if (part < 0 && errno == EINTR) continue;
      if (part < 0) return system_error("read", path_);
      if (part == 0) break;
      got += static_cast<std::size_t>(part);
    }
    return got;
  }

  Result<void> write(std::uint64_t offset, std::string_view bytes) override {
    const bool sectors = offset % kSector == 0 && bytes.size() % kSector == 0;
    while (sectors && direct_ >= 0 && !bytes.empty()) {
      const std::size_t size = std::min(bytes.size(), kBuffer);
      std::memcpy(buffer_.get(), bytes.data(), size);
      const ssize_t part = ::pwrite(direct_, buffer_.get(), size, static_cast<off_t>(offset));
      if (part < 0 && errno == EINTR) continue;
      // The device has larger sectors; nothing was written.
      if (part < 0 && errno == EINVAL) end_bypass();
      if (part < 0 && direct_ < 0) break;
      if (part < 0) return system_error("write", path_);
      offset += static_cast<std::uint64_t>(part);
      bytes.remove_prefix(static_cast<std::size_t>(part));
      if (part % static_cast<ssize_t>(kSector) != 0) break;
    }
    while (!bytes.empty()) {
      const ssize_t part = ::pwrite(fd_, bytes.data(), bytes.size(), static_cast<off_t>(offset));
      if (part < 0 && errno == EINTR) continue;
      if (part < 0) return system_error("write", path_);
      offset += static_cast<std::uint64_t>(part);
      bytes.remove_prefix(static_cast<std::size_t>(part));
      cached_ += static_cast<std::size_t>(part);
    }
    return cached_ < kMostCached ? ok() : write_back();
  }

  Result<void> truncate(std::uint64_t size) override {
    if (::ftruncate(fd_, static_cast<off_t>(size)) != 0) return system_error("truncate", path_);
    return ok();
  }

  Result<std::uint64_t> size() override {
    struct stat info;
    if (::fstat(fd_, &info) != 0) return system_error("stat", path_);
    return static_cast<std::uint64_t>(info.st_size);
  }

  Result<void> allocate(std::uint64_t size) override {
    if (::fallocate(fd_, 0, 0, static_cast<off_t>(size)) != 0) return system_error("allocate", path_);
    return ok();
  }

  void drop_cache() override { (void)::posix_fadvise(fd_, 0, 0, POSIX_FADV_DONTNEED); }

  bool bypass_cache() override {
    if (direct_ >= 0) return true;
    direct_ = sys::open(path_, O_RDWR | O_CLOEXEC | O_DIRECT);
    if (direct_ < 0) return false;
    buffer_.reset(static_cast<char*>(std::aligned_alloc(kAlignment, kBuffer)));
    MK_INVARIANT(buffer_ != nullptr);
    return true;
  }

  bool lock() override {
    is_locked_ = set_lock(F_WRLCK);
    return is_locked_;
  }

  // fdatasync and not fsync: it writes a changed size, but no time stamps.
  Result<void> sync() override {
    cached_ = 0;
    if (::fdatasync(fd_) != 0) return system_error("sync", path_);
    return ok();
  }

 private:
  static constexpr std::size_t kSector = 512, kAlignment = 4096, kBuffer = 256 << 10, kMostCached = 1 << 20;
  struct Free {
    void operator()(char* memory) const { std::free(memory); }
  };

  // The bytes that SQLite locks for a writer that wants to be alone (sqlite.org/fileformat2.html#lockbyte);
  // of the open file, so that it holds against this process too.
  bool set_lock(short type) const {
    struct flock range {};
    range.l_type = type;
    range.l_whence = SEEK_SET;
    range.l_start = 1 << 30;
    range.l_len = 512;
    return ::fcntl(fd_, F_OFD_SETLK, &range) == 0;
  }

  // Begins to write what is only in the cache, when what was begun before is written: a large file would else
  // leave all of itself to its sync, and every other sync would wait behind that. An error is told here, as
  // sync() does not tell it again.
  Result<void> write_back() {
    cached_ = 0;
    if (::sync_file_range(fd_, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE) == 0) return ok();
    if (errno == EIO || errno == ENOSPC || errno == EDQUOT) return system_error("write", path_);
    return ok();  // a file system that cannot
  }

  void end_bypass() {
    if (direct_ >= 0) ::close(direct_);
    direct_ = -1;
    buffer_.reset();
  }

  const int fd_;
  const std::string path_;
  bool is_locked_ = false;
  std::size_t cached_ = 0;  // written to the cache, and not on its way to the disk
  int direct_ = -1;         // the same file; what it writes must come from aligned memory
  std::unique_ptr<char, Free> buffer_;
};

class RealDisk : public Disk {
 public:
  Result<std::unique_ptr<File>> open(const std::string& path, Open mode) override {
    const int create = mode == Open::kCreate ? O_CREAT : 0;
    const int fd = sys::open(path, O_RDWR | O_CLOEXEC | create, 0600);
    if (fd < 0) return system_error("open", path);
    return std::unique_ptr<File>(std::make_unique<RealFile>(fd, path));
  }

  Result<void> make_dirs(const std::string& path) override {
    MK_ASSIGN(const bool there, exists(path));
    if (there) return ok();
    const std::string parent = parent_of(path);
    MK_TRY(make_dirs(parent));
    if (sys::mkdir(path, 0700) != 0 && errno != EEXIST) return system_error("make directory", path);
    return sync_dir(parent);
  }

  Result<std::vector<std::string>> list(const std::string& dir) override {
    DIR* opened = sys::opendir(dir);
    if (opened == nullptr) return system_error("list", dir);
    std::vector<std::string> names;
    errno = 0;
    while (const dirent* entry = ::readdir(opened)) {
      struct stat info;
      if (sys::fstatat(::dirfd(opened), entry->d_name, &info) == 0 && S_ISREG(info.st_mode))
        names.emplace_back(entry->d_name);
      errno = 0;
    }
    const bool whole = errno == 0;
    std::optional<Error> failure;
    if (!whole) failure = system_error("list", dir);
    ::closedir(opened);
    if (failure) return std::move(*failure);
    std::sort(names.begin(), names.end());
    return names;
  }

  Result<bool> exists(const std::string& path) override {
    struct stat info;
    if (sys::stat(path, &info) == 0) return true;
    if (errno == ENOENT || errno == ENOTDIR) return false;
    return system_error("stat", path);
  }

  Result<void> rename(const std::string& from, const std::string& to) override {
    if (sys::rename(from, to) != 0) return system_error("rename", from);
    return ok();
  }

  Result<void> remove(const std::string& path) override {
    if (sys::unlink(path) != 0 && errno != ENOENT) return system_error("remove", path);
    return ok();
  }

  Result<void> sync_dir(const std::string& dir) override {
    const int fd = sys::open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return system_error("open", dir);
    std::optional<Error> failure;
    if (::fsync(fd) != 0) failure = system_error("sync", dir);
    ::close(fd);
    if (failure) return std::move(*failure);
    return ok();
  }

  Result<std::uint64_t> free_bytes(const std::string& dir) override {
    if (const auto space = disk_space(dir); space.ok()) return static_cast<std::uint64_t>(space->free);
    return system_error("stat", dir);
  }

  std::uint64_t free_inodes(const std::string& dir) override { return inodes_left(dir); }
};

}  // namespace

Result<std::string> File::read(std::uint64_t offset, std::size_t size) {
  std::string out(size, '\0');
  MK_ASSIGN(const std::size_t got, read(offset, out.data(), size));
  out.resize(got);
  return out;
}

std::unique_ptr<Disk> make_real_disk() {
  return std::make_unique<RealDisk>();
}

}  // namespace mk::store
