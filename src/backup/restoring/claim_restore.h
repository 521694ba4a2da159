#pragma once

#include "restoring/object_restore.h"

// Restores the claims among a namespace's objects, each with its data or not at all.
namespace mk::backup {

// Continues the VolumeOperations that an interrupted restore has left in the target namespace.
rt::Task<Result<void>> continue_claim_restores(const ObjectRestore& restore);

rt::Task<Result<Restored>> restore_claim(ObjectRestore& restore, api::Object saved);

}  // namespace mk::backup
