#include "machine.h"

#include <sys/sysinfo.h>
#include <sys/timex.h>

#include <algorithm>
#include <array>

#include "kernel.h"
#include "mk/base/disk_space.h"
#include "mk/base/strings.h"
#include "mk/firewall/iptables.h"
#include "mk/instance/host.h"
#include "mk/instance/own_addresses.h"
#include "mk/mirror/mirrors.h"
#include "mk/netlink/firewall.h"
#include "mk/podnetwork/network_check.h"
#include "mk/podnetwork/pod_network.h"
#include "mk/restic/restic.h"
#include "mk/rt/process.h"
#include "port_owner.h"

namespace mk::preflight {
namespace {

using Mark = CheckResult::Mark;

constexpr std::uint64_t kMiB = 1 << 20;
constexpr std::uint64_t kMemoryMin = 256 * kMiB;  // of the machine: mk, a few small pods and the system
constexpr std::uint64_t kDiskMin = 1024 * kMiB;   // free: below that images do not fit, and pods are evicted

constexpr auto kNamesOfMany = std::to_array<std::string_view>(
    {"", "alpine", "debian", "localhost", "openwrt", "raspberrypi", "ubuntu"});

// One of each kind of rule that proxy and pod network write, in chains that nothing leads to.
// "{}": the loopback's address.
constexpr std::string_view kRules =
    "*nat\n:MK-CHECK - [0:0]\n"
    "-A MK-CHECK -m comment --comment \"mk check\" -m addrtype --dst-type LOCAL -j RETURN\n"
    "-A MK-CHECK -m recent --name mkcheck --rcheck --seconds 1 --reap --rsource -j RETURN\n"
    "-A MK-CHECK -p tcp -m statistic --mode random --probability 0.5 -j DNAT --to-destination {}:1\n"
    "COMMIT\n*filter\n:MK-CHECK - [0:0]\n"
    "-A MK-CHECK -m mark --mark 0x4000/0x4000 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT\n"
    "-A MK-CHECK -j REJECT\n"
    "COMMIT\n*mangle\n:MK-CHECK - [0:0]\nCOMMIT\n";
constexpr std::string_view kNoRules =
    "*mangle\n:MK-CHECK - [0:0]\n-X MK-CHECK\nCOMMIT\n"
    "*nat\n:MK-CHECK - [0:0]\n-X MK-CHECK\nCOMMIT\n*filter\n:MK-CHECK - [0:0]\n-X MK-CHECK\nCOMMIT\n";

std::string restore(IpFamily family, std::string_view rules) {
  rt::Command command({firewall::iptables_program(family, "restore"), "--noflush", "-w", "10"});
  command.input = replace_all(std::string(rules), "{}", family == IpFamily::kV4 ? "127.0.0.1" : "[::1]");
  const auto done = rt::run_process_blocking(command);
  if (!done.ok()) return done.error().message();
  if (done->success()) return "";
  const auto said = trim(done->err);
  return said.empty() ? "it failed" : std::string(said.substr(0, said.find('\n')));
}

// Without nf_tables that variant of iptables fails before it prints its version.
bool uses_nf_tables(IpFamily family) {
  const auto version =
      rt::run_process_blocking(rt::Command({firewall::iptables_program(family), "--version"}));
  return version.ok() && (!version->success() || version->out.find("nf_tables") != std::string::npos);
}

std::string in_megabytes(std::uint64_t bytes) {
  return std::to_string(bytes / kMiB) + " MiB";
}

CheckResult at_least(const std::string& subject, std::uint64_t there, std::uint64_t needed,
                     const std::string& why) {
  if (there >= needed) return {Mark::kOk, subject, in_megabytes(there), ""};
  return {Mark::kNote, subject, "only " + in_megabytes(there) + ": " + why, ""};
}

CheckResult check_port(int port, const std::string& what, const std::string& flag) {
  const std::string subject = "port " + std::to_string(port);
  const PortOwner owner = port_owner(port);
  if (owner.pid == 0) return {Mark::kOk, subject, "free for " + what, ""};
  if (owner.program == "mk") return {Mark::kOk, subject, "in use by mk, which is already running", ""};
  const std::string holder =
      owner.pid < 0 ? "another process" : owner.program + " (process " + std::to_string(owner.pid) + ")";
  std::string text = what + " needs it, and " + holder + " holds it; " + flag + " selects another port";
  return {Mark::kMissing, subject, std::move(text),
          owner.service.empty() ? "" : "systemctl disable --now " + owner.service};
}

}  // namespace

std::string install_command(const std::string& package) {
  using Manager = std::pair<const char*, const char*>;
  for (const auto& [program, words] : {Manager{"apt-get", "apt-get install "}, Manager{"dnf", "dnf install "},
                                       Manager{"zypper", "zypper install "}, Manager{"pacman", "pacman -S "},
                                       Manager{"apk", "apk add "}, Manager{"opkg", "opkg install "}})
    if (!rt::find_program(program).empty()) return words + package;
  return "";
}

CheckResults check_programs(const runtime::NodeRuntimeOptions& options) {
  const std::string runtime = runtime::find_runtime(options).value_or("");
  CheckResults out;
  for (const auto& [program, found] :
       {std::pair<std::string, std::string>{runtime.ends_with("/crun") ? "crun" : "runc", runtime},
        {"iptables", rt::find_program("iptables-restore")}}) {
    out.push_back(found.empty()
                      ? CheckResult{Mark::kMissing, program, "is not installed", install_command(program)}
                      : CheckResult{Mark::kOk, program, found, ""});
  }
  return out;
}

CheckResults check_restic(const instance::Options& options) {
  const auto version = restic::installed_version();
  if (version.ok()) return {{Mark::kOk, "restic", rt::find_program("restic"), ""}};
  if (options.backup_destinations.empty() && options.join.empty()) return {};
  return {
      {options.backup_destinations.empty() ? Mark::kNote : Mark::kMissing, "restic",
       std::string("0.14 or later is not installed; backups and moves of volumes need it") +
           (rt::find_program("dnf").empty() ? "" : "; RHEL and its relatives have it in the repository EPEL"),
       install_command("restic")}};
}

CheckResults check_drbd(const instance::Options& options) {
  if (options.rootless) return {};
  const auto usable = mirror::check_host();
  if (usable.ok()) return {{Mark::kOk, "DRBD", "this node can hold mirrored volumes", ""}};
  return {{Mark::kNote, "DRBD", usable.error().message() + ", so this node holds no mirrored volumes",
           usable.error().is(Reason::kNotFound) ? install_command("drbd-utils e2fsprogs") : ""}};
}

CheckResult check_rules(IpFamily family) {
  const std::string subject = family == IpFamily::kV4 ? "firewall rules" : "IPv6 rules";
  if (!netlink::kernel_has(family))
    return {Mark::kMissing, subject, "this kernel has no IPv6, which --cluster-cidr requires", ""};
  const std::string wrong = restore(family, kRules);
  const std::string kept = restore(family, kNoRules);
  if (!wrong.empty() && uses_nf_tables(family) && !kernel_has_nf_tables())
    return {Mark::kMissing, subject,
            "this kernel lacks CONFIG_NF_TABLES, which " +
                rt::find_program(firewall::iptables_program(family)) +
                " needs; install the distribution's iptables and select its legacy variant",
            "update-alternatives --set " + firewall::iptables_program(family) + " /usr/sbin/" +
                firewall::iptables_program(family) + "-legacy"};
  if (!wrong.empty())
    return {Mark::kMissing, subject,
            "Services need rules that this kernel or iptables does not support (" + wrong + ")",
            rt::find_program("dnf").empty() ? "" : "dnf install kernel-modules-extra-$(uname -r)"};
  if (!kept.empty()) return {Mark::kNote, subject, "the chain MK-CHECK could not be removed: " + kept, ""};
  return {Mark::kOk, subject, "all rule types that Services use are supported", ""};
}

CheckResult check_network(const instance::Options& options, const std::vector<IpFamily>& families) {
  if (const auto known = podnetwork::pod_network_of(options.flannel_backend); !known.ok())
    return {Mark::kMissing, "pod network", known.error().message(), ""};
  const bool plugins = options.flannel_backend == podnetwork::kNetworkPlugins;
  if (auto checked = plugins ? ok() : podnetwork::check_pod_network(options.flannel_backend); !checked.ok())
    return {Mark::kMissing, "pod network", checked.error().message(), ""};
  if (!options.node_ip.empty() || !options.flannel_iface.empty()) {
    const auto own = instance::node_addresses(options, families);
    if (!own.ok()) return {Mark::kMissing, "pod network", own.error().message(), ""};
    if (own->empty())
      return {Mark::kNote, "pod network",
              (options.node_ip.empty() ? "--flannel-iface " + options.flannel_iface
                                       : "--node-ip " + join(options.node_ip, ",")) +
                  " has no address yet of a family that the cluster's pods have",
              ""};
    return {Mark::kOk, "pod network", "this node's address will be " + join(*own, " and "), ""};
  }
  std::vector<std::string> routed, lacking;
  for (const auto family : families)
    if (const std::string address = instance::routed_address(family); !address.empty())
      routed.push_back(address);
    else
      lacking.emplace_back(words_of(family).name);
  if (lacking.empty())
    return {Mark::kOk, "pod network", "this node's address will be " + join(routed, " and "), ""};
  return {Mark::kNote, "pod network",
          "this machine has no default route for " + join(lacking, " and ") +
              " yet; until it has one, mk uses any available address",
          ""};
}

CheckResult check_api_port(const instance::Options& options) {
  return check_port(options.https_listen_port, "the Kubernetes API", "--https-listen-port");
}

CheckResults check_ports(const instance::Options& options) {
  if (options.witness) return {check_port(options.peer_port, "the other servers", "--peer-port")};
  // Who joins is an agent, as a rule; another server finds its ports as free as the first one did.
  const bool server = options.join.empty();
  CheckResults out;
  if (server) out.push_back(check_api_port(options));
  if (!server || !options.disable_agent)
    out.push_back(check_port(options.kubelet_port, "the kubelet", "--kubelet-port"));
  return out;
}

CheckResults check_room(const std::string& data_dir) {
  CheckResults out;
  struct sysinfo machine {};
  if (::sysinfo(&machine) == 0)
    out.push_back(at_least("memory", std::uint64_t{machine.totalram} * machine.mem_unit, kMemoryMin,
                           "enough for mk and a few small pods"));
  const DiskSpace disk = disk_space(existing_part(data_dir)).value_or({});
  out.push_back(at_least("disk", static_cast<std::uint64_t>(disk.free), kDiskMin,
                         "free for " + data_dir + "; images need space, and pods are evicted below 5% free"));
  return out;
}

CheckResult check_clock() {
  timex state{};
  if (::adjtimex(&state) != TIME_ERROR) return {Mark::kOk, "clock", "synchronized by a time service", ""};
  return {Mark::kNote, "clock", "not synchronized; certificates and tokens need the correct time",
          rt::find_program("timedatectl").empty() ? "" : "timedatectl set-ntp true"};
}

CheckResult check_name(const std::string& host_name) {
  if (std::find(kNamesOfMany.begin(), kNamesOfMany.end(), host_name) == kNamesOfMany.end())
    return {Mark::kOk, "name", host_name, ""};
  return {Mark::kNote, "name",
          (host_name.empty() ? "this machine has no host name" : "many machines are called " + host_name) +
              "; each node needs a unique name",
          "hostnamectl set-hostname NAME"};
}

}  // namespace mk::preflight
