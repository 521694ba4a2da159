#pragma once

#include <cstdint>
#include <string>

#include "mk/base/result.h"

namespace mk::kubelet {

// What the inodes of a directory tree say, without the content of its files.
struct Survey {
  // Covers the name, inode number, size and times of each entry. restic decides by the same values whether it
  // reads a file again.
  std::string fingerprint;
  std::int64_t hole_bytes = 0;
};

// It follows no link and enters no other file system. Blocking.
Result<Survey> survey_tree(int directory);

// Whether this kernel sets the ctime at every change there. That includes the first write to a mapped page
// after a flush, which tmpfs does not notice. Blocking.
bool has_reliable_ctimes(int directory);

}  // namespace mk::kubelet
