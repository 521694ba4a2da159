#pragma once

#include "kubeconfig_choice.h"
#include "role_limits.h"

// Asks a cluster whether a limited credential would stay within its limits there. It changes nothing.
namespace mk::cmd {

Result<AccessPolicy> read_access_policy(const KubeconfigChoice& kubeconfig);

// Fails if the answer is unknown. Later checks wait until the earlier ones pass, because their steps could
// harm a namespace that is the wrong choice anyway.
Result<std::vector<Escape>> find_escapes(const KubeconfigChoice& kubeconfig, const AccessPolicy& policy,
                                         const RoleGrant& grant);

}  // namespace mk::cmd
