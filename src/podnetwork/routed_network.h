#pragma once

#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "ipam.h"
#include "mk/podnetwork/attachments.h"
#include "mk/podnetwork/netlink.h"
#include "mk/podnetwork/pod_network.h"
#include "mk/rt/blocking.h"
#include "node_rules.h"
#include "peer_routes.h"

namespace mk::podnetwork {

// A routed veth pair per pod, VXLAN mkvx.1 and WireGuard mkwg0 to other nodes, and iptables chains of
// our own. Works in the network namespace of the process. Its state is in the kernel and in <data
// dir>/network (ipam.json, wireguard.key): a new object adopts it.
class RoutedNetwork final : public PodNetwork, public PodAttachments {
 public:
  RoutedNetwork(rt::BlockingPool& pool, std::string data_dir);

  rt::Task<Result<void>> configure(PodNetworkConfig config) override;
  bool ready() const override { return ready_; }
  bool has_addresses(const std::vector<std::string>& addresses) const override;
  std::string former_networks() const override { return shared_->ipam.saved_networks(); }
  std::string vtep_mac() const override { return vtep_mac_; }
  std::string public_key() const override { return public_key_; }
  rt::Task<Result<void>> set_peers(std::vector<PeerNode> peers) override;
  rt::Task<Result<void>> mend(RepairScope scope) override;
  std::uint64_t disturbances() const override { return disturbances_ + shared_->rules.disturbances(); }
  rt::Task<NetworkVerdict> check(NetworkCheckTargets targets) override;
  rt::Task<Result<void>> tear_down() override;

  rt::Task<Result<std::vector<std::string>>> attach(std::string sandbox_id, int pid, AttachedPod) override;
  rt::Task<Result<void>> detach(std::string sandbox_id) override;
  bool connects(const std::string& sandbox_id) const override;
  rt::Task<Result<void>> set_host_ports(std::vector<HostPort> ports) override;

  struct Ranges {  // of one family
    IpRange pods, cluster, services;
    IpFamily family() const { return pods.family(); }
  };
  struct Plan {  // a checked PodNetworkConfig
    std::vector<Ranges> ranges;
    std::vector<IpAddress> nodes;
    IpAddress outer;     // of the VXLAN
    std::string device;  // that has the outer address
    int mtu = 0;         // of pods
    int tunnel_mtu = 0;
    std::string mac;  // of the VXLAN device
    bool direct = false;
    bool relays = false;
    bool has_vxlan = true;  // host-gw runs without it
    Encryption encryption = Encryption::kOff;
    std::vector<IpRange> routed_networks;
    std::string private_key, public_key;  // WireGuard's; "": this kernel has none

    std::vector<IpRange> pods() const;  // of this node
    bool has_ipv6() const { return of_family(pods(), IpFamily::kV6) != nullptr; }
  };

  struct Lease {
    Plan plan;
    std::vector<IpAddress> addresses;  // in the order of the plan's ranges
    std::vector<std::string> texts() const;
  };
  // The first half of attach(), for a sandbox whose link the CNI plugin creates. detach() releases it.
  rt::Task<Result<Lease>> lease(std::string sandbox_id, std::string preferred_ip);

 private:
  struct Shared {  // with threads that may outlive a cancelled caller
    explicit Shared(std::string path) : ipam(std::move(path)) {}
    // True: something was missing.
    Result<bool> mend_links(Netlink& netlink) const;
    Result<bool> mend_vxlan(Netlink& netlink);
    Result<bool> mend_wireguard(Netlink& netlink, std::uint64_t attempt);
    Result<NetworkVerdict> check(NetworkCheckTargets targets);  // with no mutex held

    std::mutex mutex;  // of all but `rules`
    Ipam ipam;
    Plan plan;
    std::vector<PeerNode> plain, encrypted;  // other nodes, by how they are sent to
    RelayChoice relaying;
    bool loaded = false;
    std::vector<std::string> released;  // before the leases were loaded
    NodeRules rules;
  };

  rt::BlockingPool& pool_;
  std::string data_dir_;
  std::shared_ptr<Shared> shared_;
  bool ready_ = false;
  std::vector<IpRange> pods_;  // as configured
  std::uint64_t ports_turn_ = 0, looks_ = 0, disturbances_ = 0;
  std::string vtep_mac_, public_key_;
};

}  // namespace mk::podnetwork
