#pragma once

#include <string>

#include "kubeconfig_choice.h"

// The subcommands of `mk volume` for the trash. Each returns the exit code.
namespace mk::cmd {

int list_deleted_volumes(const KubeconfigChoice& kubeconfig, bool is_json);
// `target` is an entry's id, or NAMESPACE/CLAIM for all entries of that claim.
int purge_deleted_volumes(const KubeconfigChoice& kubeconfig, const std::string& target);

}  // namespace mk::cmd
