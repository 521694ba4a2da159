#pragma once

#include <string>

#include "mk/base/result.h"
#include "mk/store/disk.h"

namespace mk::quorum {

// Failure::kDiskFull while the store in `dir` refuses new objects and large updates. The last megabytes are
// for deletions and small updates, such as a status. Blocks.
Result<void> check_room_for_growth(store::Disk& disk, const std::string& dir);

}  // namespace mk::quorum
