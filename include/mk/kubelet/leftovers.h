#pragma once

#include "mk/kubelet/node_runtime.h"

namespace mk::kubelet {

// After every pod has been stopped: unmounts what is mounted below the node's folders, deletes the pods'
// folders and the run directory, and removes the node's cgroups. For `mk cleanup`; blocking. Images and logs
// stay, and so does a disk that is mounted at the data directory itself.
Result<void> remove_leftovers(const NodeRuntimeOptions& options);

// Removes the link at `shown` through which plugins found `data_dir`, and puts back what lay there before mk.
void hide_data_dir(const std::string& shown, const std::string& data_dir);

}  // namespace mk::kubelet
