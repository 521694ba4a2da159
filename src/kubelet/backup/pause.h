#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <vector>

#include "mk/base/result.h"

namespace mk::kubelet {

// Freezes pods by their files of Cgroups::freezer_file(), runs `work` and thaws them. A shell beside mk thaws
// them if mk dies or exceeds the limit by two seconds. `record` lists the files meanwhile. Blocking.
Result<void> run_paused(
    const std::vector<std::string>& freezers, std::chrono::seconds limit, const std::string& record,
    const std::function<Result<void>(std::chrono::steady_clock::time_point deadline)>& work);

// Thaws the pods of a record that remains because both mk and that shell were killed.
void thaw_recorded(const std::string& record);

}  // namespace mk::kubelet
