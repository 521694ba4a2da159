#include "backup/survey.h"

#include <fmt/core.h>
#include <linux/magic.h>
#include <sys/statfs.h>

#include <fcntl.h>
#include <algorithm>
#include <array>
#include <cstring>
#include <set>

#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/saturating.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "mk/host/mounter.h"
#include "mk/host/open_below.h"
#include "mk/host/walk_tree.h"
#include "mk/net/gzip.h"
#include "mk/pki/sha256.h"
#include "mk/restic/node_job.h"
#include "names/kubelet.h"

namespace mk::kubelet {
namespace {

// Without holes, and once for all hard links.
std::int64_t content_bytes(const struct stat& info) {
  if (!S_ISREG(info.st_mode) || info.st_nlink == 0) return 0;
  return std::min<std::int64_t>(info.st_size, info.st_blocks * 512) /
         static_cast<std::int64_t>(info.st_nlink);
}

}  // namespace

Result<Survey> survey_tree(int directory) {
  Survey out;
  pki::Sha256 hash;
  bool is_root = true;
  dev_t device = 0;
  const std::string root = real_path(descriptor_path(directory));
  std::set<std::string> mounts;
  const auto add_mount = [&](const std::string& path) {
    if (path.starts_with(root + "/") && mounts.size() < restic::kLostNamesMax)
      mounts.insert(path.substr(root.size() + 1));
  };
  MK_ASSIGN(const auto mounted, mounted_below(root));
  std::ranges::for_each(mounted, add_mount);
  const int failure = walk_tree(
      descriptor_path(directory) + "/.", [&](int parent, const char* name, const struct stat& info) {
        if (is_root) device = info.st_dev;
        if (S_ISDIR(info.st_mode) && info.st_dev != device)
          add_mount(real_path(descriptor_path(parent)) + "/" + name);
        out.bytes = saturating_add(out.bytes, content_bytes(info));
        // The root's name has the number of the descriptor.
        hash.update(fmt::format("{} {} {} {} {} {}.{} {}.{} {}/", info.st_dev, info.st_ino, info.st_mode,
                                info.st_nlink, info.st_size, info.st_ctim.tv_sec, info.st_ctim.tv_nsec,
                                info.st_mtim.tv_sec, info.st_mtim.tv_nsec,
                                std::exchange(is_root, false) ? "" : name));
        const std::int64_t holes = S_ISREG(info.st_mode) ? info.st_size - info.st_blocks * 512 : 0;
        if (holes >= 4096) out.hole_bytes = saturating_add(out.hole_bytes, holes);
      });
  if (failure != 0)
    return Error(Reason::kInternalError, fmt::format("list the volume: {}", std::strerror(failure)));
  out.fingerprint = hash.hex();
  out.mounts.assign(mounts.begin(), mounts.end());
  return out;
}

double compressed_share(int directory, std::int64_t bytes) {
  constexpr std::int64_t kSamples = 256, kSampleBytes = 64 << 10;
  const std::int64_t stride = std::max(bytes / kSamples, kSampleBytes);
  std::int64_t next = 0, count = 0;  // `next` counts from the start of the present file
  double sum = 0;
  std::string block(kSampleBytes, '\0');
  walk_tree(descriptor_path(directory) + "/.", [&](int parent, const char* name, const struct stat& info) {
    const std::int64_t size = content_bytes(info);
    for (; next < size && count < 2 * kSamples; next += stride) {
      // A pod may have replaced the entry with a device, which must not be opened.
      const UniqueFd handle(sys::openat(parent, name, O_PATH | O_CLOEXEC));
      if (struct stat now = {}; !handle || ::fstat(handle.get(), &now) != 0 || !S_ISREG(now.st_mode))
        continue;
      const UniqueFd file(sys::open(descriptor_path(handle.get()), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
      const ssize_t got = file ? ::pread(file.get(), block.data(), block.size(),
                                         std::min(next, std::max<std::int64_t>(size - kSampleBytes, 0)))
                               : 0;
      if (got <= 0) continue;
      const std::string packed = net::gzip({SharedBytes(block.substr(0, static_cast<std::size_t>(got)))});
      sum += std::min(1.0, static_cast<double>(packed.size()) / static_cast<double>(got));
      ++count;
    }
    next -= size;
  });
  return count == 0 ? 1 : sum / static_cast<double>(count);
}

bool has_reliable_ctimes(int directory) {
  constexpr std::array<std::uint32_t, 4> kReliable{EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC,
                                                   F2FS_SUPER_MAGIC};
  struct statfs disk = {};
  return ::fstatfs(directory, &disk) == 0 &&
         std::ranges::count(kReliable, static_cast<std::uint32_t>(disk.f_type)) > 0;
}

}  // namespace mk::kubelet
