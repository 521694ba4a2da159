#pragma once

#include "mk/instance/process.h"
#include "mk/quorum/replicated_store.h"

namespace mk::membership {

// Waits until the store is current, and says so in the log and to `mk doctor` meanwhile.
rt::Task<Result<void>> wait_for_quorum(instance::Process& process, quorum::ReplicatedStore& store,
                                       int peer_port);

}  // namespace mk::membership
