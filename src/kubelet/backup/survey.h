#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "mk/base/result.h"

namespace mk::kubelet {

// What the inodes of a directory tree say, without the content of its files.
struct Survey {
  // Covers the name, inode number, size and times of each entry. restic decides by the same values whether it
  // reads a file again.
  std::string fingerprint;
  std::int64_t bytes = 0, hole_bytes = 0;
  // The first of the mounts and btrfs subvolumes in the tree, relative to it. restic enters none.
  std::vector<std::string> mounts;
};

// It follows no link and enters no other file system. Blocking.
Result<Survey> survey_tree(int directory);

// The share of its size that the tree's content keeps when it is compressed, by a sample. `bytes` is that of
// the survey. Blocking.
double compressed_share(int directory, std::int64_t bytes);

// Whether this kernel sets the ctime at every change there. That includes the first write to a mapped page
// after a flush, which tmpfs does not notice. Blocking.
bool has_reliable_ctimes(int directory);

}  // namespace mk::kubelet
