#include "kernel_settings.h"

#include <fmt/core.h>
#include <net/if.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/firewall/interfaces.h"
#include "mk/firewall/iptables.h"
#include "mk/netlink/ruleset.h"
#include "mk/netlink/sysctl.h"

namespace mk::node {
namespace {

// The settings belong to a network namespace, and last as long as /run.
std::string sysctl_record_path() {
  struct stat space {};
  (void)sys::stat("/proc/self/ns/net", &space);
  return fmt::format("/run/mk/sysctls-{}", space.st_ino);
}

// The file in which the operator sets that value, or "".
std::string file_that_sets(const std::string& name, const std::string& value) {
  std::vector<std::string> files{"/etc/sysctl.conf"};
  for (const std::string& file : names_in("/etc/sysctl.d")) files.push_back("/etc/sysctl.d/" + file);
  const std::string wanted = replace_all(name, "/", ".") + "=" + value;
  for (const std::string& file : files) {
    const std::string text = replace_all(replace_all(read_file(file).value_or(""), " ", ""), "/", ".");
    const auto sets_it = [&wanted](std::string_view line) { return trim(line) == wanted; };
    if (std::ranges::any_of(split(text, '\n'), sets_it)) return file;
  }
  return "";
}

// Docker, libvirt and VPN servers find forwarding enabled, and would lose their networks without it.
bool has_nat_of_other_programs() {
  bool found = false;
  for (const IpFamily family : firewall::iptables_families())
    firewall::for_each_rule(firewall::save_rules(family).value_or(""),
                            [&found](const firewall::SavedRule& rule) {
                              found |= rule.table == "nat" && !rule.chain.starts_with("MK-") &&
                                       (rule.target == "MASQUERADE" || rule.target == "SNAT");
                            });
  for (const netlink::RulesetChain& chain : netlink::ruleset_chains()) {
    if (chain.hook != netlink::FilterHook::kPostrouting) continue;
    for (const netlink::RulesetRule& rule : netlink::ruleset_rules(chain.table))
      found |= rule.translates_source && !rule.chain.starts_with("MK-");
  }
  return found;
}

bool is_forwarding(const std::string& name) {
  return name == netlink::forwarding_sysctl(IpFamily::kV4) ||
         name == netlink::forwarding_sysctl(IpFamily::kV6);
}

std::string why_it_stays(const std::string& name, const netlink::SysctlChange& change, bool others_forward) {
  if (const std::string file = file_that_sets(name, change.written); !file.empty()) return file + " sets it";
  const bool is_for_forwarding =
      is_forwarding(name) || name.ends_with("/accept_ra") || name.starts_with("net/bridge/");
  return is_for_forwarding && others_forward ? "another program masquerades forwarded packets" : "";
}

}  // namespace

void record_kernel_settings() {
  const std::string path = sysctl_record_path();
  (void)make_dirs("/run/mk");  // a failure is logged with the first record
  const bool has_record = file_exists(path);
  netlink::record_sysctl_changes_in(path);
  // Release v1.37.3+mk.1 kept no record. Without mk's rules this setting opens 127.0.0.1 to the network.
  if (!has_record && ::if_nametoindex(firewall::kBridge) != 0)
    netlink::record_sysctl_change("net/ipv4/conf/all/route_localnet", {"0", "1"});
  // Release v1.37.3+mk.5 turned forwarding on with the value of other programs.
  for (const auto& [name, change] : netlink::recorded_sysctl_changes(path))
    if (is_forwarding(name) && change.written == "1" && netlink::read_sysctl(name) == "1" &&
        why_it_stays(name, change, has_nat_of_other_programs()).empty())
      (void)netlink::change_host_sysctl(name, netlink::kOwnForwarding);  // otherwise the next boot does it
}

void restore_kernel_settings() {
  constexpr Log kCleanupLog("cleanup");
  const std::string path = sysctl_record_path();
  const netlink::SysctlChanges changes = netlink::recorded_sysctl_changes(path);
  const bool others_forward = !changes.empty() && has_nat_of_other_programs();
  for (const auto& [name, change] : changes) {
    if (netlink::read_sysctl(name) != change.written) continue;
    const std::string why = why_it_stays(name, change, others_forward);
    if (!why.empty()) kCleanupLog.info("a sysctl keeps the value that mk has set", "name", name, "why", why);
    if (!why.empty() && !is_forwarding(name)) continue;
    if (const auto restored = netlink::write_sysctl(name, why.empty() ? change.original : "1");
        !restored.ok())
      kCleanupLog.warn("cannot restore a sysctl", "error", restored.error().message());
  }
  sys::unlink(path);
}

}  // namespace mk::node
