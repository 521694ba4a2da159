#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "mk/base/result.h"
#include "mk/rt/task.h"

namespace mk::mirror {

inline constexpr std::chrono::minutes kFileSystemLimit(30);

// Runs a program, and fails with its message if its exit status is above `status_max`. Blocking.
Result<void> run_tool(std::vector<std::string> argv, rt::Duration limit = std::chrono::seconds(60),
                      int status_max = 0);

}  // namespace mk::mirror
