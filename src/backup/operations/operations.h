#pragma once

#include "operations/operation_store.h"
#include "operations/outcome.h"

// Runs VolumeOperations by the decisions of mk/volumes/decision.h.
namespace mk::backup {

enum class Reach {
  kCancellation,  // only the steps of a cancellation that need no node; they do not require the turn
  kApi,           // until a step needs a node; the volumes are then held
  kEnd,
  kEndPatiently,  // the same, but every operation that fails waits
};

// Takes steps until the operation has ended or must wait, and returns its last state.
rt::Task<Result<Operation>> drive(const Run& run, Operation operation, Reach reach);

// Creates operations for the volumes that v1.37.3+mk.3 has marked, and releases the volumes whose operation
// has disappeared.
rt::Task<Result<void>> settle_holds(const Run& run);

struct Attempt {
  Reach reach;
  std::string started;              // the time of this server's start
  std::set<std::string> requested;  // as Schedule::requested
};

// The controller. It also plans the operations that users have created, and drives all, the requested ones
// first.
rt::Task<Result<void>> continue_operations(const Run& run, Attempt attempt);

}  // namespace mk::backup
