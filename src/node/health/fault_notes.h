#pragma once

#include <string>
#include <vector>

#include "mk/doctor/doctor.h"

// Carries the contained faults (mk/base/fault.h) of a server or agent to `mk doctor`.
namespace mk::node {

// From now on, every fault of this process updates a health note.
void publish_faults();

// One sentence for each fault that the mk of this data directory has had in the last hour.
std::vector<std::string> recent_faults(const std::string& data_dir);
// What the components report through mk/base/problems.h. publish_faults() publishes these too.
std::vector<Finding> lasting_problems(const std::string& data_dir);

}  // namespace mk::node
