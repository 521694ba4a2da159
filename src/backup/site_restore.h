#pragma once

#include "destination/run.h"

namespace mk::backup {

// At a server's start: marks the volumes that `mk backup restore --site` has left to restore, and deletes the
// Node of the machine that this one replaces. It does nothing if there was no such command.
rt::Task<Result<void>> continue_site_restore(const Run& run, std::string& replaced_node);

}  // namespace mk::backup
