#pragma once

#include "mk/base/ip.h"
#include "mk/instance/options.h"
#include "mk/preflight/preflight.h"

// What `mk check` finds without running a container. Blocking.
namespace mk::preflight {

CheckResults check_restic(const instance::Options& options);
CheckResults check_drbd(const instance::Options& options);
// Of iptables: whether program and kernel have the parts that mk's rules use.
CheckResult check_rules(IpFamily family);
CheckResult check_network(const instance::Options& options, const std::vector<IpFamily>& families);
CheckResults check_ports(const instance::Options& options);
CheckResults check_room(const std::string& data_dir);  // memory and disk
CheckResult check_clock();
CheckResult check_name(const std::string& host_name);

}  // namespace mk::preflight
