#pragma once

#include <string>

#include "mk/backup/backup.h"
#include "usage.h"

namespace mk::cmd {

// `mk backup history`, `ls` and `get`. Returns the exit code.
int browse_backup(const std::string& kubeconfig, const Invocation& call, const backup::Choice& choice);

}  // namespace mk::cmd
