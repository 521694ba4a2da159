#pragma once

#include <string>

#include "mk/base/result.h"

namespace mk::kubelet {

// Copies the entries of the directory `from` into the empty directory `to`, as `cp -a` does: with owners,
// modes, times, extended attributes and hard links. It follows no link below `from`. The caller must keep
// other processes from changing either tree meanwhile. Blocking.
Result<void> copy_tree(const std::string& from, const std::string& to);

}  // namespace mk::kubelet
