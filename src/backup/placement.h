#pragma once

#include <string>
#include <vector>

#include "manifest.h"
#include "run.h"

// Gives volumes a node, and ends the pods that are in the way.
namespace mk::backup {

Result<void> check_can_mirror(const api::Object& node);
// The local-path volume as it is on that node. A mirrored one gets an empty first copy there.
Result<api::Object> placed_on(const api::Object& volume, const api::Object& node);
// The same with a base directory that `node` may use: the nodePath of its class, or else the node's own
// folder. Any other was chosen by the volume's former node.
rt::Task<Result<api::Object>> restored_on(const Run& run, api::Object volume, api::Object node);

// The placed volume with a directory of its own name, if its path overlaps that of another volume on its
// node, or if its restore would replace whatever is there. Pure.
api::Object without_overlap(const api::Object& volume, const std::vector<api::Object>& others);

// A claim like that of the entry, which has one, bound to `volume`. Pure.
api::Object restored_claim(const Entry& entry, const api::Key& key, const std::string& volume);
// A volume for that claim, of the entry's kind. placed_on() completes it.
api::Object restored_volume(const Entry& entry, const api::Object& claim);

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
