#pragma once

#include <sys/types.h>

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>

#include "mk/base/result.h"

namespace mk::runtime {

enum class LayerCheck { kListing, kContent };  // a listing is the files' names, types and sizes

// A checksum of an unpacked tree against accidental damage. It follows no link. kInvalid: the disk cannot
// read the tree. With `stop` it pauses as it reads, and fails when that is set.
Result<std::string> layer_checksum(const std::string& dir, LayerCheck depth,
                                   const std::atomic<bool>* stop = nullptr);

// A file's part in the checksum of the content. It counts only under the path and the size of its `seed`.
struct KnownContent {
  std::uint64_t seed = 0, hash = 0;
};
using KnownContents = std::unordered_map<ino_t, KnownContent>;

// Computes that part while the file is written.
class ContentHasher {
 public:
  void begin(const std::string& relative_path, std::int64_t size);
  void add(std::uint64_t offset, std::string_view bytes);
  // Records the file. A sparse file is not recorded, and neither is an earlier file of that inode.
  void finish(ino_t inode, KnownContents& known);

 private:
  KnownContent content_;
  std::uint64_t size_ = 0, added_ = 0;
  bool is_sequential_ = true;
  std::string block_;
};

struct LayerChecksums {
  std::string listing, content;
};
// Both values of layer_checksum() in one walk, which reads only the files that are not `known`.
Result<LayerChecksums> layer_checksums(const std::string& dir, const KnownContents& known);

}  // namespace mk::runtime
