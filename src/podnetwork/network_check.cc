#include "mk/podnetwork/network_check.h"

#include "mk/host/kernel_modules.h"
#include "mk/podnetwork/netlink.h"
#include "mk/podnetwork/pod_network.h"
#include "names/podnetwork.h"

namespace mk::podnetwork {
namespace {

constexpr const char* kTrialTunnel = "mkcheck1";
constexpr const char* kTrialEncryption = "mkcheck2";

Error lacks(const std::string& part, const std::string& module, const std::string& why) {
  return Error(Reason::kNotFound, "this kernel has no " + part + why +
                                      ": install the package with its modules (modprobe " + module +
                                      " must work)");
}

Result<void> make_devices(Netlink& netlink, std::string_view backend) {
  Netlink::Vxlan tunnel;
  tunnel.name = kTrialTunnel;
  tunnel.mac = "02:00:00:00:00:01";
  tunnel.device = "lo";
  tunnel.local = *IpAddress::parse("127.0.0.1");
  tunnel.vni = (1 << 24) - 1;  // nobody counts that far
  tunnel.port = 8472;          // shared by all devices of this kind
  if (auto made = netlink.add_vxlan(tunnel); !made.ok() && backend != kHostGateway && backend != kWireGuard)
    return lacks("VXLAN, which carries pods' traffic between nodes unless --flannel-backend is host-gw",
                 "vxlan", " (" + made.error().message() + ")");
  return backend == kWireGuard ? netlink.put_wireguard(kTrialEncryption, 1420) : ok();
}

}  // namespace

Result<std::string> pod_network_of(std::string_view backend) {
  // "wireguard-native=Mode=auto": options that earlier versions of k3s took.
  const std::string_view name = backend.substr(0, backend.find('='));
  for (const std::string_view known : {std::string_view("vxlan"), kHostGateway, kWireGuard, kNetworkPlugins})
    if (name == known) return std::string(known);
  if (name == "wireguard" || name == "ipsec" || name == "tailscale") return std::string(kWireGuard);
  return Error(Reason::kInvalid, "there is no --flannel-backend \"" + std::string(backend) +
                                     "\": choose vxlan, host-gw, wireguard-native or none");
}

Result<void> check_pod_network(std::string_view backend) {
  load_kernel_modules();
  if (backend == kWireGuard) load_kernel_module("wireguard");
  MK_ASSIGN(Netlink netlink, Netlink::open());
  auto made = make_devices(netlink, backend);
  for (const char* name : {kTrialEncryption, kTrialTunnel}) MK_TRY(netlink.delete_link(name));
  return made;
}

}  // namespace mk::podnetwork
