#pragma once

#include <string>

#include "kubeconfig_choice.h"
#include "mk/backup/backup.h"
#include "usage.h"

namespace mk::cmd {

// `mk backup history`, `ls` and `get`. Returns the exit code.
int browse_backup(const KubeconfigChoice& kubeconfig, const Invocation& call, const backup::Choice& choice);

}  // namespace mk::cmd
