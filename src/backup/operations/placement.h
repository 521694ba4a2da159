#pragma once

#include <string>
#include <vector>

#include "destination/run.h"
#include "mk/volumes/placement.h"

// Gives volumes a node, and ends the pods that are in the way.
namespace mk::backup {

// placed_on() with a base directory that `node` may use: the nodePath of its class, a path of
// local-path-config, or else the node's own folder. Any other was chosen by the volume's former node.
rt::Task<Result<api::Object>> restored_on(const Run& run, api::Object volume, api::Object node);

// The node for the data of machines that are gone: this server's, or else the first that is Ready.
rt::Task<Result<api::Object>> default_node(const Run& run);

// The pods on a node that use the volume and have not ended. kConflict: no controller would replace one of
// them.
rt::Task<Result<std::vector<api::Object>>> replaceable_users(const Run& run, api::Object volume,
                                                             std::string node);
// Deletes those of them that have these uids, or all if there is none. Returns how many still exist.
rt::Task<Result<std::size_t>> stop_users(const Run& run, api::Object volume, std::string node,
                                         std::vector<std::string> uids);

// How long a restore or a move waits for pods to end, in attempts a second apart.
inline constexpr int kStopAttempts = 600;

}  // namespace mk::backup
