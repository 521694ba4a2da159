#pragma once

#include <string>

#include "log/log.h"
#include "mk/quorum/replicated_store.h"

namespace mk::quorum {

inline constexpr const char* kEndedFile = "/ended";  // below Options::dir

// This directory must not be used any more: noted beside the state, where the next start finds it. `why` says
// what to do, and is what both tell. Gives it back; from the next start on it is kForbidden.
Error note_end(store::Disk& disk, const Options& options, Error why);
Result<void> check_not_ended(store::Disk& disk, const Options& options);

}  // namespace mk::quorum
