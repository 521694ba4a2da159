#include "mk/host/kernel_modules.h"

#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/rt/process.h"

namespace mk::host {
namespace {

constexpr Log kLog("kubelet");

// The parts of iptables are asked for by iptables itself too, but not where the kernel may start no modprobe.
constexpr const char* kModules[] = {
    "overlay",       "veth",         "vxlan",       "nf_conntrack", "nf_conntrack_netlink",
    "xt_comment",    "xt_conntrack", "xt_addrtype", "xt_mark",      "xt_nat",
    "xt_MASQUERADE", "xt_tcpudp",    "xt_recent",   "xt_statistic", "ipt_REJECT"};

void load(const std::vector<std::string>& names) {
  std::vector<std::string> argv = {"modprobe", "-q", "-a"};  // busybox knows no long ones
  argv.insert(argv.end(), names.begin(), names.end());
  rt::Command command(std::move(argv));
  command.timeout = std::chrono::seconds(20);
  const auto result = rt::run_process_blocking(command);
  // A kernel without modules has no modprobe, and a module that does not exist may be built in.
  if (!result.ok()) return kLog.debug("no kernel modules were loaded", "why", result.error().message());
  if (!result->success())
    kLog.debug("modprobe did not find every module", "said", std::string(trim(result->err)));
}

}  // namespace

void load_kernel_modules() {
  load({std::begin(kModules), std::end(kModules)});
}

void load_kernel_module(const std::string& name) {
  load({name});
}

}  // namespace mk::host
