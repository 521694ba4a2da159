#pragma once

#include "destination/run.h"

namespace mk::backup {

inline const api::Key kTurnLease("kube-system", "mk-backup");

// What another server asks of the one that has the turn.
enum class Plea {
  kNone,
  kYield,   // A restore waits, so a backup or a check stops, and begins again later.
  kCancel,  // It stops for good.
};

// Runs `work` while this server holds a Lease, so that no other server prunes a repository or gives a node a
// job meanwhile. Waits for the Lease, and cancels the work when it is lost. While it waits, it makes `own`
// known to the holder. While it works, `heard` gets the pleas of others.
rt::Task<Result<api::Json>> in_turn(const Run& run, rt::Task<Result<api::Json>> work, const Plea& own,
                                    Plea& heard);
// Gives up the Lease after in_turn(), also after its cancellation. If that fails, the Lease expires.
rt::Task<> end_turn(const Run& run);
// Returns whether another server has the turn.
rt::Task<Result<bool>> plead(const Run& run, Plea plea);

}  // namespace mk::backup
