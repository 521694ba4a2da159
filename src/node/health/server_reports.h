#pragma once

#include "mk/apiserver/server.h"
#include "mk/doctor/doctor.h"
#include "mk/instance/options.h"
#include "mk/instance/process.h"
#include "mk/node/health.h"

// What a server tells `mk doctor`. References must outlive the tasks.
namespace mk::node {

// GET /mk/v1/health: the findings about this machine, and `more`.
rt::Task<Result<api::Json>> report_health(instance::Process& process, const instance::Options& options,
                                          std::vector<Finding> more, apiserver::OperationCall call,
                                          DiskProbe probe);

}  // namespace mk::node
