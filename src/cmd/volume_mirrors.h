#pragma once

#include <string>

#include "kubeconfig_choice.h"
#include "mk/api/object.h"

// The parts of `mk volume` for mirrored volumes.
namespace mk::cmd {

// Adds a mirrored volume's last comparison to its item, and returns it with the copies as lines below its
// row.
std::string describe_copies(const api::Object& volume, api::JsonObject& item);
// Waits for a comparison of the copies. With `keep`, that node's copy first repairs the known difference.
Result<void> verify_volume(const KubeconfigChoice& kubeconfig, const api::Key& claim,
                           const std::string& keep);
Result<void> recover_volume(const KubeconfigChoice& kubeconfig, const api::Key& claim,
                            const std::string& node, bool is_accepted);

}  // namespace mk::cmd
