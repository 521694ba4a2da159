#include "images/layer_checksum.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <thread>

#include "mk/base/hash.h"
#include "mk/base/sys.h"
#include "mk/base/unique_fd.h"

namespace mk::runtime {
namespace {

constexpr std::size_t kChecksumBlock = 64 << 10;
constexpr auto kChecksumPause = std::chrono::milliseconds(5);  // after each block: at most 13 MB/s

// A lack of memory or descriptors is no evidence of damage.
Error unreadable_layer(const std::string& path, int code) {
  const bool damaged = code == EIO || code == EUCLEAN || code == EBADMSG;
  return Error(damaged ? Reason::kInvalid : Reason::kInternalError,
               path + ": " + std::generic_category().message(code));
}

Result<std::uint64_t> hash_content(const std::string& path, std::uint64_t hash, std::string& block,
                                   const std::atomic<bool>* stop) {
  const UniqueFd file(sys::open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NOATIME));
  if (!file) return unreadable_layer(path, errno);
  while (stop == nullptr || !*stop) {
    const ssize_t got = ::read(file.get(), block.data(), block.size());
    if (got < 0) return unreadable_layer(path, errno);
    if (got == 0) return hash;
    hash = hash64({block.data(), static_cast<std::size_t>(got)}, hash);
    if (stop != nullptr) std::this_thread::sleep_for(kChecksumPause);
  }
  return unreadable_layer(path, ECANCELED);
}

}  // namespace

Result<std::string> layer_checksum(const std::string& dir, LayerCheck depth, const std::atomic<bool>* stop) {
  std::uint64_t sum = 0;  // independent of the order of entries
  std::string block(kChecksumBlock, '\0');
  std::error_code failed;
  for (std::filesystem::recursive_directory_iterator at(c_string(dir), failed), end; !failed && at != end;
       at.increment(failed)) {
    const std::string& path = at->path().native();
    if (stop != nullptr && *stop) return unreadable_layer(path, ECANCELED);
    struct stat info {};
    if (sys::lstat(path, &info) != 0) return unreadable_layer(path, errno);
    std::uint64_t hash = hash64(std::string_view(path).substr(dir.size()), info.st_mode & S_IFMT);
    if (S_ISREG(info.st_mode)) hash = hash64(std::to_string(info.st_size), hash);
    if (S_ISREG(info.st_mode) && depth == LayerCheck::kContent) {
      MK_ASSIGN(hash, hash_content(path, hash, block, stop));
    }
    if (S_ISLNK(info.st_mode))
      hash = hash64(std::filesystem::read_symlink(c_string(path), failed).native(), hash);
    if (failed) break;
    sum += hash;
  }
  if (failed) return unreadable_layer(dir, failed.value());
  return std::to_string(sum);
}

}  // namespace mk::runtime
