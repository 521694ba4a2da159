#pragma once

#include <map>

#include "mk/base/finding.h"
#include "mk/doctor/cluster.h"
#include "state/tracker.h"

namespace mk::alerts {

// Which server has reported a finding about its machine, by the finding's subject and reason.
using Reporters = std::map<std::pair<std::string, std::string>, std::string>;

// Turns the findings about a cluster into what the tracker needs. Notes are left out.
Survey survey_of(const doctor::Cluster& cluster, const std::vector<Finding>& findings,
                 const Reporters& reporters, ContainerOutput output);

}  // namespace mk::alerts
