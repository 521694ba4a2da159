#include "kernel_settings.h"

#include <unistd.h>

#include <algorithm>
#include <cstring>

#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/netlink/sysctl.h"

namespace mk::proxy {
namespace {

std::int64_t sysctl_number(const std::string& name) {
  return parse_int(netlink::read_sysctl(name).value_or("")).value_or(0);
}

Result<void> raise_sysctl(const std::string& name, std::int64_t least) {
  return sysctl_number(name) >= least ? ok() : netlink::change_host_sysctl(name, std::to_string(least));
}

}  // namespace

void allow_loopback_node_ports() {
  if (const auto raised = raise_sysctl("net/ipv4/conf/all/route_localnet", 1); !raised.ok())
    Log("proxy").warn("node ports will not answer on 127.0.0.1", "error", raised.error().message());
}

void raise_conntrack_limits() {
  if (const auto raised = raise_sysctl("net/netfilter/nf_conntrack_tcp_timeout_close_wait", 3600);
      !raised.ok())
    Log("proxy").warn("half-closed connections to Services may be dropped after a minute", "error",
                      raised.error().message());
  // Only the host's own network namespace can write the size, so a failure is usual in a container.
  const std::int64_t entries = std::max<std::int64_t>(131072, 32768 * ::sysconf(_SC_NPROCESSORS_ONLN));
  if (const auto raised = raise_sysctl("net/netfilter/nf_conntrack_max", entries); !raised.ok())
    Log("proxy").info("the conntrack table keeps its size", "error", raised.error().message());
}

bool conntrack_is_liberal() {
  return sysctl_number("net/netfilter/nf_conntrack_tcp_be_liberal") != 0;
}

bool nat_chains_coexist() {
  return ::strverscmp(netlink::read_sysctl("kernel/osrelease").value_or("").c_str(), "4.18") >= 0;
}

}  // namespace mk::proxy
