#pragma once

#include <cstddef>
#include <string>

#include "mk/base/result.h"
#include "old_containers.h"

namespace mk::migration {

// "k3s-server (process 812)" where k3s runs on this machine; "" where it does not.
std::string running_k3s();
// The same of mk's server or agent.
std::string running_mk();
bool is_mount_point(const std::string& path);
// A stopped k3s leaves its pods running. Returns how many its own containerd has.
std::size_t k3s_pods();
// Stops `pods` gracefully, then whatever else k3s' containerd has left. Removes their mounts, network devices
// and firewall rules, which would conflict with mk's. Files stay. Blocking. The error names what is left.
Result<void> end_k3s_pods(const K3s& k3s, const std::vector<OldPod>& pods);

}  // namespace mk::migration
