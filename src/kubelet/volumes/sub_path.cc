#include "volumes/sub_path.h"

#include <fmt/core.h>

#include <cerrno>
#include <cstring>

#include "mk/base/sys.h"
#include "names/kubelet.h"

namespace mk::kubelet {

Result<RelativePath> parse_sub_path(const std::string& sub_path) {
  if (sub_path.find('`') != std::string::npos) return Error(Reason::kInvalid, "must not contain backticks");
  return RelativePath::parse(sub_path);
}

Result<UniqueFd> open_sub_path(const std::string& volume_root, const RelativePath& sub_path) {
  const UniqueFd root(sys::open(volume_root, O_PATH | O_DIRECTORY | O_CLOEXEC));
  UniqueFd out = root ? sub_path.open(root.get()) : UniqueFd();
  // New directories get the mode of the volume itself: who may write there may write here.
  if (struct stat volume{}; root && !out && errno == ENOENT && ::fstat(root.get(), &volume) == 0)
    out =
        sub_path.open_directory(root.get(), RelativePath::Links::kFollowedInside, {{volume.st_mode & 07777}});
  if (out) return out;
  const char* cause = errno == EXDEV ? "it points outside the volume" : std::strerror(errno);
  return Error(Reason::kInvalid,
               fmt::format("open subPath \"{}\" of {}: {}", sub_path.text(), volume_root, cause));
}

}  // namespace mk::kubelet
