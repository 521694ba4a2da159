#pragma once

#include "mk/instance/options.h"
#include "mk/instance/server_files.h"

namespace mk::credentials {

// Writes own_kubeconfig(), whose user is in system:masters, and the file of --write-kubeconfig. With
// --profile cis the user of the second one has its rights from RBAC instead.
Result<void> write_admin_kubeconfigs(const instance::Options& options, const instance::ServerFiles& files,
                                     int api_port);

}  // namespace mk::credentials
