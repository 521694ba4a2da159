#pragma once

#include <map>
#include <optional>
#include <string>

#include "mk/base/ip.h"
#include "mk/base/result.h"

// Kernel settings, named by their path below /proc/sys: "net/ipv4/ip_forward". Blocking.
namespace mk::netlink {

std::optional<std::string> read_sysctl(const std::string& name);
// For a setting that ends with one of mk's own interfaces or namespaces.
Result<void> write_sysctl(const std::string& name, const std::string& value);
// For a setting of the host. The first change is recorded, so that `mk cleanup` can undo it.
Result<void> change_host_sysctl(const std::string& name, const std::string& value);

// The kernel forwards with any value but 0, and other programs write 1. So mk's own value shows that no other
// program has asked for forwarding, even after a restart of mk.
inline constexpr const char* kOwnForwarding = "2";
const char* forwarding_sysctl(IpFamily family);
bool others_forward(IpFamily family);

struct SysctlChange {
  std::string original, written;
};
using SysctlChanges = std::map<std::string, SysctlChange>;

// From now on this process records its changes in that file, which must not outlive the boot.
void record_sysctl_changes_in(const std::string& path);
// Keeps the original value of an earlier record of the setting.
void record_sysctl_change(const std::string& name, const SysctlChange& change);
SysctlChanges recorded_sysctl_changes(const std::string& path);

}  // namespace mk::netlink
