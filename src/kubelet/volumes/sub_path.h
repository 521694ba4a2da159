#pragma once

#include <string>

#include "mk/host/relative_path.h"

namespace mk::kubelet {

// The error says what is wrong with the subPath.
Result<host::RelativePath> parse_sub_path(const std::string& sub_path);

// Opens volume_root/sub_path (O_PATH) with every link on the way resolved inside the volume: what points
// outside is refused, whatever the container does to the volume meanwhile. What is missing is created as
// directories. Blocking.
Result<UniqueFd> open_sub_path(const std::string& volume_root, const host::RelativePath& sub_path);

}  // namespace mk::kubelet
