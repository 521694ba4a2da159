#pragma once

#include "mk/client/client.h"
#include "mk/instance/options.h"
#include "mk/instance/process.h"

namespace mk::node {

// Annotates the volumes of this machine whose directories contain the server's data, snapshots or backups, so
// that no deletion, move or restore takes those to the trash. Only a start changes the settings that name
// them. It tries until it has succeeded. The arguments must outlive the task.
rt::Task<> mark_enclosing_volumes(instance::Process& process, const instance::Options& options,
                                  client::Client& admin);

}  // namespace mk::node
