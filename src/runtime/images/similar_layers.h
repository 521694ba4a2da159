#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "images/index.h"
#include "images/layers.h"
#include "mk/base/unique_fd.h"

// A rebuilt layer shares the blocks of its unchanged files with an earlier build, where the file system has
// reflinks. Hard links are no substitute: containers would see them in st_nlink and st_ctime.
namespace mk::runtime {

using LayerChains = std::vector<std::vector<std::string>>;  // of images, as StoredImage::chain

// The stored images that `is_related` accepts; none if the file system cannot share blocks. A container can
// find out that blocks are shared, so the owner of a new image must be allowed to read its relatives.
LayerChains find_relatives(const LayerStore& layers, const std::string& index_dir,
                           const std::function<bool(const StoredImage&)>& is_related);

// The trees of the few layers of `relatives` that are most likely earlier builds of chain[index].
std::vector<std::string> similar_layers(const LayerStore& layers, const LayerChains& relatives,
                                        const std::vector<std::string>& chain, std::size_t index);

// The file of a similar layer that has the path and the size of a new file.
class TwinFile {
 public:
  TwinFile(const std::vector<UniqueFd>& trees, const std::string& path, std::int64_t size);

  // Returns whether this piece of the new file, and all before it, equal the twin's and need not be written.
  bool matches(std::uint64_t offset, std::string_view bytes);
  // Gives the pieces that matched to the new file.
  Result<void> share_with(int fd) const;

 private:
  UniqueFd file_;
  std::uint64_t matched_ = 0;
  std::string piece_;
};

}  // namespace mk::runtime
