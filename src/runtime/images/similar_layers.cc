#include "images/similar_layers.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#include <algorithm>
#include <set>
#include <tuple>

#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "mk/host/open_below.h"
#include "names/runtime.h"

namespace mk::runtime {
namespace {

constexpr std::size_t kSimilarLayersMax = 4;  // each costs a lookup for every new file
constexpr std::uint64_t kSharedAtOnceMax = 1 << 30;

bool has_reflinks(const std::string& dir) {
  const UniqueFd from(sys::open(dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600));
  const UniqueFd to(sys::open(dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600));
  return from && to && ::ioctl(to.get(), FICLONE, from.get()) == 0;
}

}  // namespace

LayerChains find_relatives(const LayerStore& layers, const std::string& index_dir,
                           const std::function<bool(const StoredImage&)>& is_related) {
  ImageIndex index(index_dir);
  if (!has_reflinks(layers.dir()) || !index.load().ok()) return {};
  LayerChains out;
  for (const auto& [id, image] : index.all())
    if (is_related(image)) out.push_back(image.chain);
  return out;
}

std::vector<std::string> similar_layers(const LayerStore& layers, const LayerChains& relatives,
                                        const std::vector<std::string>& chain, std::size_t index) {
  // The repair of a damaged layer trusts no stored block.
  if (relatives.empty() || layers.is_damaged(chain[index])) return {};
  std::set<std::string> seen(chain.begin(), chain.end());
  // The nearest position comes first, then a layer with the same parent, then the newest.
  std::vector<std::tuple<std::size_t, bool, std::int64_t, std::string>> ranked;
  for (const auto& other : relatives) {
    for (std::size_t i = 0; i < other.size(); ++i) {
      struct stat info {};
      const std::string tree = layers.tree(other[i]);
      if (!seen.insert(other[i]).second || !layers.has(other[i]) || sys::stat(tree, &info) != 0) continue;
      const bool has_same_parent = i == index && (i == 0 || other[i - 1] == chain[i - 1]);
      ranked.emplace_back(std::max(i, index) - std::min(i, index), !has_same_parent, -info.st_ctime, tree);
    }
  }
  std::ranges::sort(ranked);
  std::vector<std::string> out;
  for (std::size_t i = 0; i < std::min(ranked.size(), kSimilarLayersMax); ++i)
    out.push_back(std::get<3>(ranked[i]));
  return out;
}

TwinFile::TwinFile(const std::vector<UniqueFd>& trees, const std::string& path, std::int64_t size) {
  for (auto tree = trees.begin(); size > 0 && !file_ && tree != trees.end(); ++tree) {
    // O_PATH opens no device or pipe. Containers of the similar layer would see a new access time.
    const UniqueFd found = open_below(tree->get(), path, O_PATH, WayOut::kRefused);
    struct stat info {};
    if (found && ::fstat(found.get(), &info) == 0 && S_ISREG(info.st_mode) && info.st_size == size)
      file_ = UniqueFd(sys::open(descriptor_path(found.get()), O_RDONLY | O_NOATIME | O_CLOEXEC));
  }
}

bool TwinFile::matches(std::uint64_t offset, std::string_view bytes) {
  if (!file_ || offset != matched_) return false;
  piece_.resize(bytes.size());
  const ssize_t got = ::pread(file_.get(), piece_.data(), piece_.size(), static_cast<off_t>(offset));
  if (got != std::ssize(bytes) || piece_ != bytes) return false;
  matched_ += bytes.size();
  return true;
}

// The kernel shares what it can, and copies the rest, such as the part of a block.
Result<void> TwinFile::share_with(int fd) const {
  for (off64_t from = 0, to = 0; static_cast<std::uint64_t>(to) < matched_;) {
    const std::uint64_t wanted = std::min(matched_ - static_cast<std::uint64_t>(to), kSharedAtOnceMax);
    const ssize_t count = ::copy_file_range(file_.get(), &from, fd, &to, static_cast<std::size_t>(wanted), 0);
    if (count == 0) errno = EIO;
    if (count <= 0 && errno != EINTR) return sys_error("copy", "a file of a similar layer");
  }
  return ok();
}

}  // namespace mk::runtime
