#pragma once

#include <string>
#include <vector>

#include "mk/base/result.h"

namespace mk::runtime {

std::string supervisor_name();  // of its file; tells its content
// Writes the supervisor's program, into the first of these folders from which
// programs may run, unless it is there. Other files of the folder go, unless a pod still runs one:
// needrestart would restart mk for a deleted program. Returns its path; kInvalid when every folder is mounted
// noexec.
Result<std::string> place_supervisor(const std::vector<std::string>& folders);

}  // namespace mk::runtime
