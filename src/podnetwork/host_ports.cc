#include "host_ports.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/base/log.h"
#include "mk/firewall/edge.h"

namespace mk::podnetwork {

namespace {

constexpr Log kLog("kubelet");

bool is_port(int port) {
  return port > 0 && port < 65536;
}

}  // namespace

std::string host_port_rules(IpFamily family, const std::vector<HostPort>& ports) {
  std::string to_pods = "-A MK-HOSTPORTS -m addrtype ! --dst-type LOCAL -j RETURN\n", back;
  const auto& words = words_of(family);
  for (const auto& [port, pod_ip] : ports) {
    const std::string& protocol = port.protocol;
    const bool any = port.host_ip.empty() || port.host_ip == words.any;
    const bool known = protocol == "tcp" || protocol == "udp" || protocol == "sctp";
    if (!known || !is_port(port.host_port) || !is_port(port.container_port) || !is_of(family, pod_ip) ||
        !(any || is_of(family, port.host_ip)))
      continue;
    const std::string match =
        fmt::format("{0}-p {1} -m {1} --dport {2} ",
                    any ? "" : fmt::format("-d {}/{} ", port.host_ip, words.bits), protocol, port.host_port);
    to_pods += fmt::format("-A MK-HOSTPORTS {}{}\n", match, firewall::kHoldForGate);
    to_pods += fmt::format("-A MK-HOSTPORTS {}-j DNAT --to-destination {}\n", match,
                           endpoint_text(pod_ip, port.container_port));
    // The pod itself and the node's loopback cannot be answered under their own addresses.
    for (const auto& source : {fmt::format("{}/{}", pod_ip, words.bits), std::string(words.loopback)})
      back += fmt::format("-A MK-HOSTPORTS-MASQ -s {} -d {}/{} -p {} -m {} --dport {} -j MASQUERADE\n",
                          source, pod_ip, words.bits, protocol, protocol, port.container_port);
  }
  return "*nat\n:MK-HOSTPORTS - [0:0]\n:MK-HOSTPORTS-MASQ - [0:0]\n" + to_pods + back + "COMMIT\n";
}

bool is_stale(const netlink::Flow& flow, const std::vector<HostPort>& before,
              const std::vector<HostPort>& after, const std::vector<IpAddress>& node) {
  const auto to = IpAddress::parse(flow.to_ip);
  if (!to) return false;
  const auto carries = [&](const HostPort& port) {
    const auto& ip = port.port.host_ip;
    return port.port.protocol == "udp" && port.port.host_port == flow.to_port &&
           is_of(to->family(), port.pod_ip) &&
           (ip.empty() || ip == words_of(to->family()).any || ip == flow.to_ip);
  };
  const auto serves = [&](const HostPort& port) { return carries(port) && port.pod_ip == flow.from_ip; };
  const bool own = to->is_loopback() || std::find(node.begin(), node.end(), *to) != node.end();
  if (own && std::any_of(after.begin(), after.end(), carries))
    return std::none_of(after.begin(), after.end(), serves);
  return std::any_of(before.begin(), before.end(), serves) &&
         std::none_of(after.begin(), after.end(), serves);
}

void forget_stale_flows(IpFamily family, const std::vector<HostPort>& before,
                        const std::vector<HostPort>& after, const std::vector<IpAddress>& node) {
  const auto is_udp = [](const HostPort& port) { return port.port.protocol == "udp"; };
  if (std::none_of(before.begin(), before.end(), is_udp) && std::none_of(after.begin(), after.end(), is_udp))
    return;
  const auto stale = [&](const netlink::Flow& flow) { return is_stale(flow, before, after, node); };
  // Where the kernel tracks no connections there is nothing to forget.
  if (const auto forgotten = netlink::forget_flows(family, stale); !forgotten.ok())
    kLog.warn("cannot delete old UDP connections, which may reach the wrong pod", "error",
              forgotten.error().message());
}

}  // namespace mk::podnetwork
