#pragma once

#include "check/check_result.h"
#include "mk/base/ip.h"
#include "mk/instance/options.h"
#include "mk/runtime/node_runtime.h"

// What `mk check` finds without running a container. Blocking.
namespace mk::node {

CheckResults check_programs(const runtime::NodeRuntimeOptions& options);
CheckResults check_restic(const instance::Options& options);
CheckResults check_drbd(const instance::Options& options);
// Of iptables: whether program and kernel have the parts that mk's rules use.
CheckResult check_rules(IpFamily family);
CheckResult check_network(const instance::Options& options, const std::vector<IpFamily>& families);
CheckResult check_api_port(const instance::Options& options);
CheckResults check_ports(const instance::Options& options);
CheckResults check_room(const std::string& data_dir);  // memory and disk
CheckResult check_clock();
CheckResult check_name(const std::string& host_name);

// "apt-get install runc", with whatever this machine installs packages.
std::string install_command(const std::string& package);

}  // namespace mk::node
