#pragma once

#include <string>

// The subcommands of `mk volume` for the trash. Each returns the exit code.
namespace mk::cmd {

int list_deleted_volumes(const std::string& kubeconfig, bool is_json);
// `target` is an entry's id, or NAMESPACE/CLAIM for all entries of that claim.
int purge_deleted_volumes(const std::string& kubeconfig, const std::string& target);

}  // namespace mk::cmd
