#pragma once

#include <string>
#include <vector>

#include "kubeconfig_choice.h"
#include "mk/api/json.h"
#include "mk/api/types.h"

namespace mk::cmd {

// Starts a job of the server's backup service and returns its result. A terminal shows the progress
// meanwhile. The job continues if this process ends.
Result<api::Json> run_backup_job(const KubeconfigChoice& kubeconfig, const std::string& verb,
                                 const api::JsonObject& request);

// Whether Ctrl-C was pressed since a job was started.
bool is_interrupted();
// Says how to cancel these VolumeOperations, and ends the process by that signal.
void leave_operations(const std::vector<std::string>& names);

// "NAMESPACE/NAME", or a name in the namespace default.
api::Key claim_key(const std::string& text);

std::string size_text(std::int64_t bytes);  // "1.5Gi"

}  // namespace mk::cmd
