#pragma once

#include "run.h"

namespace mk::backup {

inline const api::Key kTurnLease("kube-system", "mk-backup");

// Runs `work` while this server holds a Lease, so that no other server prunes a repository or gives a node a
// job meanwhile. Waits for the Lease, and cancels the work when it is lost.
rt::Task<Result<api::Json>> in_turn(const Run& run, rt::Task<Result<api::Json>> work);

}  // namespace mk::backup
