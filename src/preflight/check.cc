#include <linux/capability.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>

#include "dns_provider.h"
#include "firewalls.h"
#include "kernel.h"
#include "machine.h"
#include "mk/base/files.h"
#include "mk/base/problems.h"
#include "mk/base/sys.h"
#include "mk/base/user_namespace.h"
#include "mk/instance/host.h"
#include "mk/instance/network_settings.h"
#include "mk/instance/one_off.h"
#include "mk/instance/runtime_options.h"
#include "mk/podnetwork/pod_network.h"
#include "mk/preflight/preflight.h"
#include "mk/runtime/leftovers.h"
#include "mk/runtime/node_runtime.h"

// `mk check`: whether this machine can run mk, on one screen.
namespace mk::preflight {
namespace {

using Mark = CheckResult::Mark;

// A kernel that refuses a call cannot show what it has. scripts/lib/place.sh has the same rules.
CheckResults check_privileges() {
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
  __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {};
  constexpr unsigned kNeeded = CAP_TO_MASK(CAP_SYS_ADMIN) | CAP_TO_MASK(CAP_NET_ADMIN);
  std::string cause;
  if (::syscall(SYS_capget, &header, sets) == 0 && (sets[0].effective & kNeeded) != kNeeded)
    cause = "this process lacks the capability CAP_SYS_ADMIN or CAP_NET_ADMIN";
  else if (sys::access("/proc/sys/net/ipv4/ip_forward", W_OK) != 0 && errno == EROFS)
    cause = "/proc/sys is read-only";
  else
    return {};
  return {{Mark::kMissing, "privileges",
           cause + "; a container needs --privileged to run pods, but `mk run` works without", ""}};
}

// These are notes, because the device may belong to a k3s that is about to be migrated.
CheckResults check_range_overlaps(const instance::Options& options,
                                  const instance::NetworkSettings& network) {
  const auto devices = netlink::network_devices();
  const std::string own = options.node_ip.empty() ? instance::routed_address(network.service.front().family())
                                                  : options.node_ip.front();
  CheckResults out;
  const auto check = [&](const char* flag, const std::vector<IpRange>& ranges) {
    for (const RangeConflict& each : find_range_conflicts(flag, ranges, devices, own))
      out.push_back({Mark::kNote, "ranges",
                     each.text + (each.hides_device ? "; a new cluster needs another range"
                                                    : "; machines in that range become unreachable"),
                     ""});
  };
  check("--service-cidr", network.service);
  if (options.flannel_backend != podnetwork::kNetworkPlugins) check("--cluster-cidr", network.cluster);
  return out;
}

// Runs a container where a node of this machine would, in folders and cgroups of its own: mk may run
// meanwhile.
class Check : public instance::OneOff {
 public:
  Check(instance::Process& process, instance::Options options, bool is_json, Result<void> settings)
      : instance::OneOff("check", process, std::move(options)),
        is_json_(is_json),
        settings_(std::move(settings)) {}

  rt::Task<> run() {
    CheckReport report(is_json_);
    const auto tell = [&report](const CheckResults& findings) { report.add(findings); };
    if (!options_.witness && !is_rootless()) tell(check_privileges());
    if (is_rootless())
      tell(
          {{Mark::kOk, "rootless", "this user gets a user namespace, a delegated cgroup and a network", ""}});
    if (!options_.witness) tell(check_programs(instance::runtime_options(options_, "check")));
    const auto settings = instance::check_network(options_);
    if (settings_.ok() && !settings.ok()) settings_ = settings.error();
    tell({settings_.ok() ? CheckResult{Mark::kOk, "settings", "are valid; `mk config` shows them", ""}
                         : CheckResult{Mark::kMissing, "settings", settings_.error().message(), ""}});
    for (const Finding& each : open_problems()) tell({{Mark::kNote, "settings", each.what, ""}});
    if (settings.ok() && !options_.witness) tell(check_range_overlaps(options_, *settings));
    if (report.is_complete() && !options_.witness) {
      const auto families = instance::families_of(settings->cluster);
      for (const auto family : families) tell({check_rules(family)});
      for (const auto family : families) tell(check_host_firewall(family));
      tell({check_network(options_, families)});
      tell(check_kernel());
      tell(co_await check_containers());
      tell(check_closing_ports(options_.data_dir));
    }
    tell(check_ports(options_));
    if (!options_.witness) tell(check_restic(options_));
    if (!options_.witness) tell(co_await check_dns_provider(process_, options_));
    if (!options_.witness && check_privileges().empty()) tell(check_drbd(options_));
    if (!options_.witness) tell(check_room(options_.data_dir));
    tell(
        {check_clock(), check_name(options_.node_name.empty() ? instance::host_name() : options_.node_name)});
    report.finish();
    if (!report.is_complete()) fail();
  }

 private:
  rt::Task<CheckResults> check_containers() {
    const bool had_folder = file_exists(options_.data_dir);
    instance::Options apart = options_;
    apart.data_dir += "/check";
    apart.root_cgroup += apart.root_cgroup.empty() ? "mk-check" : "/mk-check";
    auto settings = instance::runtime_options(apart, "check");
    settings.memory_dir.clear();  // the trial container does not use it
    CheckResults out = co_await run_container(settings);
    if (auto removed = runtime::remove_leftovers(settings); !removed.ok()) note("leftovers", removed.error());
    if (auto removed = remove_tree(had_folder ? apart.data_dir : options_.data_dir); !removed.ok())
      note("folder", removed.error());
    co_return out;
  }

  rt::Task<CheckResults> run_container(const runtime::NodeRuntimeOptions& settings) {
    auto runtime = runtime::make_node_runtime(process_.loop, *process_.clock, process_.pool, settings);
    if (!runtime.ok()) co_return CheckResults{{Mark::kMissing, "containers", runtime.error().message(), ""}};
    const auto ran = co_await runtime->trial->run();
    co_await runtime->trial->clean_up();
    if (!ran.ok()) co_return CheckResults{{Mark::kMissing, "containers", ran.error().message(), ""}};
    CheckResults out{{Mark::kOk, "containers", "one ran", ""}};
    if (const auto ignored = runtime->trial->ignored_limits(); !ignored.empty())
      out.push_back({Mark::kNote, "limits", ignored, ""});
    else
      out.push_back({Mark::kOk, "limits", "the kernel enforces limits on CPU, memory and processes", ""});
    if (runtime->labels_containers)
      out.push_back({Mark::kOk, "SELinux", "containers run under the container policy", ""});
    else if (settings.selinux)
      out.push_back({Mark::kNote, "SELinux", runtime->selinux_ignored, ""});
    else if (read_file("/sys/fs/selinux/enforce").value_or("") == "1")
      out.push_back(
          {Mark::kNote, "SELinux", "is enforcing, but confines containers only with --selinux", ""});
    co_return out;
  }

  const bool is_json_;
  Result<void> settings_;
};

}  // namespace

int check(instance::Options options, bool is_json, Result<void> settings) {
  if (::geteuid() == 0 || options.witness)
    return instance::run_one_off<Check>(std::move(options), is_json, std::move(settings));
  std::fputs("mk check: run it as root, or with --rootless: it tries a container and firewall rules\n",
             stderr);
  return 2;
}

int check_upgrade(const instance::Options& options, bool is_json, ClusterCheck* check_cluster) {
  if (::geteuid() != 0) {
    std::fputs("mk check: run it as root: it reads the firewall's rules\n", stderr);
    return 2;
  }
  CheckReport report(is_json);
  const CheckResults ports = check_closing_ports(options.data_dir);
  report.add(ports);
  if (!ports.empty()) report.add(check_cluster(options.data_dir));
  report.finish("be upgraded without cutting off traffic");
  constexpr int kCutsTraffic = 3;  // the install script stops only at this exit code
  return report.is_complete() ? 0 : kCutsTraffic;
}

}  // namespace mk::preflight
