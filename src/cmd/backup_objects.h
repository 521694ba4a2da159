#pragma once

#include <string>

#include "kubeconfig_choice.h"
#include "mk/backup/object_report.h"

namespace mk::cmd {

// `mk backup restore --with-objects`. Prints the plan or the result, and returns the exit code.
int restore_with_objects(const KubeconfigChoice& kubeconfig, const backup::ObjectRequest& request,
                         bool is_dry_run, bool is_json);

}  // namespace mk::cmd
