#pragma once

#include <string>

#include "mk/base/unique_fd.h"

namespace mk::kubelet {

// What becomes of ".." and of links that lead above the folder.
enum class WayOut {
  kRefused,   // EXDEV; so is every absolute path and link
  kTurnsBack  // the folder is "/", as for a container that has it as its root
};

// Opens a path below a folder that somebody else writes into (an image, a volume), and never anything
// outside. `flags` are those of open(2), without O_CREAT and O_NOFOLLOW. On failure errno says why. Blocking.
UniqueFd open_below(int folder, const std::string& path, int flags, WayOut way_out);
// The same without the kernel's help, which open_below() falls back on.
UniqueFd walk_below(int folder, const std::string& path, int flags, WayOut way_out);

}  // namespace mk::kubelet
