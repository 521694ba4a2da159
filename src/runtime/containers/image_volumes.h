#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "mk/runtime/runtime.h"

namespace mk::runtime {

// The VOLUMEs of a container's image, each a folder below <folder>/volumes with what the image has at its
// path: not on the overlay, which some programs cannot work on, and writable when the root is not. `mounts`
// gets them, but for paths at which it has something. Call it with the root file system in <folder>/rootfs.
// Blocking.
Result<void> add_image_volumes(const std::string& folder, const std::vector<std::string>& paths,
                               std::int64_t first_user, std::vector<Mount>& mounts);

// Gives each empty mount that asks for it the image's files at its path. `root` is the root file system.
// Blocking.
Result<void> fill_mounts(const std::string& root, const std::vector<Mount>& mounts);

}  // namespace mk::runtime
