#pragma once

#include "mk/apiserver/server.h"
#include "mk/doctor/doctor.h"
#include "mk/instance/options.h"
#include "mk/instance/process.h"
#include "mk/node/health.h"
#include "mk/quorum/replicated_store.h"

// What a server tells `mk doctor`. References must outlive the tasks.
namespace mk::node {

// Waits until the store is current, and says so in the log and to `mk doctor` meanwhile.
rt::Task<Result<void>> wait_for_quorum(instance::Process& process, quorum::ReplicatedStore& store,
                                       int peer_port);

// Exits without stopping anything. The next start reads the log, and repairs damage.
[[noreturn]] void end_at_once(const Error& why);

// GET /mk/v1/health: the findings about this machine, and `more`.
rt::Task<Result<api::Json>> report_health(instance::Process& process, const instance::Options& options,
                                          std::vector<Finding> more, apiserver::OperationCall call,
                                          DiskProbe probe);

}  // namespace mk::node
