#include "devices.h"

#include <algorithm>

#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/netlink/sysctl.h"

namespace mk::podnetwork {
namespace {

constexpr Log kLog("kubelet");

// A setting that ends with its interface.
void set_link_sysctl(const std::string& name, const char* value, bool needed) {
  if (const auto set = netlink::write_sysctl(name, value); !set.ok() && needed)
    kLog.warn("cannot set a sysctl", "error", set.error().message());
}

// Devices begin as the machine's default says. The first pod would wait for seconds until nobody else has
// said that the device's own address is his. No pod is this node's router.
void allow_ipv6(const std::string& device, bool ipv6) {
  const std::string settings = "net/ipv6/conf/" + device;
  set_link_sysctl(settings + "/disable_ipv6", ipv6 ? "0" : "1", false);
  if (!ipv6) return;
  set_link_sysctl(settings + "/accept_dad", "0", false);
  set_link_sysctl(settings + "/accept_ra", "0", false);
}

// Redirects would use up the ICMP rate that REJECT needs. Neighbour discovery needs a link-local address,
// which the kernel would add only some time after the carrier.
Result<void> start_veth(Netlink& netlink, const LinkInfo& link, const char* rp_filter, bool ipv6) {
  allow_ipv6(link.name, ipv6);
  set_link_sysctl("net/ipv4/conf/" + link.name + "/rp_filter", rp_filter, false);
  set_link_sysctl("net/ipv4/conf/" + link.name + "/send_redirects", "0", false);
  MK_TRY(netlink.set_up(link.index));
  return ipv6 ? netlink.add_address(link.index, IpRange::parse("fe80::1/64").value()) : ok();
}

IpRange gateway_of(const IpRange& pods) {
  return {pods.at(1), words_of(pods.family()).bits};
}

}  // namespace

void set_sysctl(const std::string& name, const char* value, bool needed) {
  if (const auto set = netlink::change_host_sysctl(name, value); !set.ok() && needed)
    kLog.warn("cannot set a sysctl", "error", set.error().message());
}

// The kernel no longer listens to routers once it forwards IPv6, and would lose its own way out, unless told
// so for each device first.
void start_forwarding(IpFamily family) {
  const std::string folder = "net/ipv6/conf/";
  if (family == IpFamily::kV6)
    for (const auto& name : names_in("/proc/sys/" + folder))
      if (!firewall::is_own_interface(name) && netlink::read_sysctl(folder + name + "/accept_ra") == "1")
        set_sysctl(folder + name + "/accept_ra", "2", true);
  if (const char* name = netlink::forwarding_sysctl(family); netlink::read_sysctl(name) == "0")
    set_sysctl(name, netlink::kOwnForwarding, true);
}

void set_sysctls(bool tell) {
  set_sysctl("net/ipv4/conf/all/route_localnet", "1", tell);  // NodePorts on 127.0.0.1
  set_sysctl("net/ipv4/conf/all/send_redirects", "0", tell);
  // A node's packets may arrive through a tunnel although the route back to it is the plain network. The
  // kernel applies the greater of a device's value and "all", so loose mode (2) also holds on a strict host
  // (1).
  for (const char* name : {kVxlan, kWireGuardDevice, firewall::kNodeLink})
    set_link_sysctl(std::string("net/ipv4/conf/") + name + "/rp_filter", "2", false);
  // The first release's pods look for their neighbours on the bridge.
  set_link_sysctl(std::string("net/ipv4/conf/") + kBridge + "/proxy_arp", "1", false);
}

Result<void> start_pod_link(Netlink& netlink, const LinkInfo& link, const std::vector<IpRange>& pods) {
  MK_TRY(start_veth(netlink, link, "1", of_family(pods, IpFamily::kV6) != nullptr));
  for (const IpRange& range : pods) MK_TRY(netlink.add_address(link.index, gateway_of(range), true));
  return ok();
}

Result<int> put_node_link(Netlink& netlink, const std::vector<IpRange>& pods, bool ipv6) {
  constexpr int kMtuMax = 65535;  // the gate passes a packet of any card
  if (!netlink.link(firewall::kNodeLink))
    MK_TRY(netlink.add_veth({firewall::kNodeLink, firewall::kGateLink, -1, kMtuMax, kLinkMac, kLinkMac}));
  const auto node = netlink.link(firewall::kNodeLink), gate = netlink.link(firewall::kGateLink);
  if (!node || !gate) return Error(Reason::kInternalError, "the node's own link has vanished");
  MK_TRY(netlink.set_no_arp(gate->index));
  for (const LinkInfo& link : {*node, *gate}) MK_TRY(start_veth(netlink, link, "2", ipv6));
  std::vector<IpRange> addresses;
  std::ranges::transform(pods, std::back_inserter(addresses), gateway_of);
  // rp_filter drops all that a device without an address receives.
  if (pods.empty()) addresses.push_back(IpRange::parse("169.254.42.1/32").value());
  MK_TRY(netlink.set_addresses(node->index, addresses));
  return node->index;
}

Result<int> start_tunnel(Netlink& netlink, const char* name, const std::vector<IpRange>& pods) {
  const auto made = netlink.link(name);
  if (!made) return Error(Reason::kInternalError, std::string("the device ") + name + " has vanished");
  allow_ipv6(name, of_family(pods, IpFamily::kV6) != nullptr);
  MK_TRY(netlink.set_up(made->index));
  std::vector<IpRange> addresses;
  addresses.reserve(pods.size());
  for (const auto& range : pods) addresses.push_back({range.at(0), words_of(range.family()).bits});
  MK_TRY(netlink.set_addresses(made->index, addresses));
  return made->index;
}

void keep_to_gateway() {
  // A new namespace inherits the host's value, and the scripts of VPN servers know only 0 and 1.
  if (const char* name = netlink::forwarding_sysctl(IpFamily::kV4);
      netlink::read_sysctl(name) == netlink::kOwnForwarding)
    set_link_sysctl(name, "1", false);
  const std::string device = "net/ipv6/conf/eth0/";
  set_link_sysctl(device + "addr_gen_mode", "1", false);
  set_link_sysctl(device + "accept_ra", "0", false);
  set_link_sysctl(device + "accept_redirects", "0", false);
}

}  // namespace mk::podnetwork
