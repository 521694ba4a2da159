#include "kernel.h"

#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/utsname.h>

#include <cerrno>
#include <utility>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/netlink/conntrack.h"
#include "mk/netlink/nftables.h"

namespace mk::preflight {
namespace {

constexpr std::pair<std::int64_t, std::int64_t> kOldestKernel{5, 10};

// A feature without which mk runs, and what its absence costs.
CheckResult optional_feature(const char* subject, bool present, const char* use, const char* option,
                             const char* consequence) {
  if (present) return {CheckResult::Mark::kOk, subject, use, ""};
  return {CheckResult::Mark::kNote, subject,
          std::string("this kernel lacks ") + option + ", so " + consequence, ""};
}

// A kernel that has filters tries to read the null program.
CheckResult check_seccomp() {
  if (::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, nullptr, 0, 0) != 0 && errno == EFAULT)
    return {CheckResult::Mark::kOk, "seccomp", "filters are supported", ""};
  return {CheckResult::Mark::kMissing, "seccomp",
          "this kernel lacks CONFIG_SECCOMP_FILTER, which mk needs to unpack images and to serve DNS", ""};
}

bool kernel_lists_connections() {
  return netlink::forget_flows(IpFamily::kV4, [](const netlink::Flow&) { return false; }).ok();
}

}  // namespace

CheckResult check_kernel_version(std::string_view release) {
  const auto parts = split(release.substr(0, release.find_first_not_of("0123456789.")), '.');
  const auto number = [&parts](std::size_t at) {
    return at < parts.size() ? parse_int(parts[at]).value_or(0) : 0;
  };
  const std::string name = "Linux " + std::string(release);
  if (std::pair(number(0), number(1)) >= kOldestKernel) return {CheckResult::Mark::kOk, "kernel", name, ""};
  return {CheckResult::Mark::kNote, "kernel",
          name + " is older than " + std::to_string(kOldestKernel.first) + "." +
              std::to_string(kOldestKernel.second) + ", the oldest kernel that mk is tested on",
          ""};
}

bool kernel_has_nf_tables() {
  constexpr const char* kTable = "mk-check";
  netlink::FilterChanges changes(IpFamily::kV4, kTable);
  changes.replace_table();
  return changes.commit().ok() && netlink::remove_filter_table(IpFamily::kV4, kTable).ok();
}

CheckResults check_kernel() {
  utsname system{};
  ::uname(&system);
  return {check_kernel_version(system.release),
          check_seccomp(),
          optional_feature("nf_tables", kernel_has_nf_tables(), "NetworkPolicies can be enforced",
                           "CONFIG_NF_TABLES", "pods that a NetworkPolicy selects do not start"),
          optional_feature("conntrack", kernel_lists_connections(), "stale UDP flows can be removed",
                           "CONFIG_NF_CT_NETLINK",
                           "a UDP client of a Service keeps a removed endpoint until its flow expires"),
          optional_feature("user namespaces", file_exists("/proc/self/ns/user"), "are supported",
                           "CONFIG_USER_NS", "pods with hostUsers: false do not start"),
          optional_feature("message queues", file_exists("/proc/sys/fs/mqueue"), "containers get /dev/mqueue",
                           "CONFIG_POSIX_MQUEUE", "containers have no /dev/mqueue"),
          optional_feature("low ports", file_exists("/proc/sys/net/ipv4/ip_unprivileged_port_start"),
                           "pods need no capability for ports below 1024", "ip_unprivileged_port_start",
                           "pods need NET_BIND_SERVICE for ports below 1024")};
}

}  // namespace mk::preflight
