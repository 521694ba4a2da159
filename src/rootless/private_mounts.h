#pragma once

#include <string>
#include <string_view>

#include "mk/base/result.h"
#include "mk/rt/clock.h"

namespace mk::rootless {

// In process 1 of new namespaces: mounts their own /proc, /sys, cgroup tree, /run, boot ID and resolv.conf.
Result<void> mount_private_files();

// The host's search domains and options, with the name server of the network helper.
std::string rootless_resolv_conf(std::string_view of_host);

// A network manager that replaces the host's /etc/resolv.conf removes the mount on it. This task mounts it
// again.
rt::Task<> keep_resolv_conf(rt::Clock& clock);

}  // namespace mk::rootless
