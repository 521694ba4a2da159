#include "backup/survey.h"

#include <fmt/core.h>
#include <linux/magic.h>
#include <sys/statfs.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/saturating.h"
#include "mk/host/fs.h"
#include "mk/host/open_below.h"
#include "mk/host/walk_tree.h"
#include "mk/pki/sha256.h"
#include "names/kubelet.h"

namespace mk::kubelet {

Result<Survey> survey_tree(int directory) {
  Survey out;
  pki::Sha256 hash;
  bool is_root = true;
  const int failure =
      walk_tree(descriptor_path(directory) + "/.", [&](int, const char* name, const struct stat& info) {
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
  return out;
}

bool has_reliable_ctimes(int directory) {
  constexpr std::array<std::uint32_t, 4> kReliable{EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC,
                                                   F2FS_SUPER_MAGIC};
  struct statfs disk = {};
  return ::fstatfs(directory, &disk) == 0 &&
         std::ranges::count(kReliable, static_cast<std::uint32_t>(disk.f_type)) > 0;
}

}  // namespace mk::kubelet
