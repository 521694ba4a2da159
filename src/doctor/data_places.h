#pragma once

#include "mk/api/places.h"
#include "mk/doctor/cluster.h"

namespace mk::doctor {

// What the backups have of each workload's data, by the workload's subject: a `state` of Saved, NotSaved,
// OptedOut or Unknown, the `time` of the oldest part, and the first `place` that is not saved.
std::map<std::string, api::Json> data_of_workloads(const Cluster& cluster);

// Warns of the workloads that may start on another node than their data.
std::vector<Finding> examine_places(const Cluster& cluster);

}  // namespace mk::doctor
