#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "mk/base/ip.h"
#include "mk/podnetwork/attachments.h"
#include "mk/podnetwork/network_check.h"
#include "mk/rt/blocking.h"
#include "mk/rt/clock.h"
#include "mk/rt/group.h"
#include "mk/rt/loop.h"

namespace mk::podnetwork {

// Nodes of one network route to each other's pods; VXLAN leads to the others.
inline constexpr std::string_view kHostGateway = "host-gw";
// Nothing goes from node to node that WireGuard has not encrypted.
inline constexpr std::string_view kWireGuard = "wireguard-native";
// Pods are connected by CNI plugins.
inline constexpr std::string_view kNetworkPlugins = "none";
// What --flannel-backend asks for: one of these, or "vxlan". Whoever asks for another kind of encryption that
// k3s has or had gets kWireGuard. kInvalid: there is no such thing.
Result<std::string> pod_network_of(std::string_view backend);

// Whether WireGuard encrypts what goes to other nodes' pods.
enum class Encryption {
  kOff,
  kOffered,   // to nodes that have a key; the rest is as without it
  kRequired,  // nothing else is sent to other nodes, or taken from them
};

// Another node, as this one's network needs to know it. vtep_mac and what follows come from its annotations.
struct PeerNode {
  std::string name;
  std::vector<IpAddress> nodes;
  std::vector<IpRange> pods;
  std::string vtep_mac;
  bool direct = false;              // as PodNetworkConfig's: both have to want it
  std::string public_key;           // WireGuard's, as `wg pubkey` writes it; "": it has none
  bool encrypted = false;           // its Encryption is kRequired
  std::vector<IpAddress> external;  // where it is found too, from elsewhere
  bool prefers_external = false;    // `external` is tried before `nodes`
  bool is_relay = false;            // it forwards between nodes that cannot reach each other
  bool operator==(const PeerNode&) const = default;
};

// What the pod network of this node looks like; known once the node has its pod CIDR.
struct PodNetworkConfig {
  // One of each family: "10.42.1.0/24"; "10.42.0.0/16"; "10.43.0.0/16". Pods have addresses in the order of
  // `pods`.
  std::vector<IpRange> pods, cluster, services;
  std::vector<IpAddress> nodes;  // this node's; that of the first family is the VXLAN's outer one
  int mtu = 0;                   // 0: the interface's, less what VXLAN or WireGuard needs
  bool direct = false;           // nodes on this one's own network are sent to without VXLAN
  Encryption encryption = Encryption::kOff;
  std::vector<std::string> reserved_ips;  // kept for the sandboxes that prefer them
  bool relays = false;                    // this node may forward encrypted traffic between two others
  bool has_foreign_proxy = false;         // another program implements Services
  std::vector<IpRange> routed_networks;   // may route to pods and Services
  std::vector<PeerNode> peers;            // stay admitted through a restart, until set_peers() follows
};

enum class RepairScope {
  kChangedRules,  // The repair is skipped unless the rules have changed, and reading them is cheap.
  kAll,
};

// The pods of this node that install CNI plugins (added_plugins.h).
struct PluginInstallers {
  std::set<std::string> directories;  // of CNI configuration, which they mount
  bool is_offline = false;            // the list of pods is from the node's disk
};

// What their plugins do for a new pod on mk's own network.
struct AddedPlugins {
  enum class State {
    kNone,        // The node has no installer.
    kAwaited,     // No configuration builds on mk's network yet.
    kOffline,     // No plugin runs until a server answers.
    kChained,     // Plugins run after mk's own.
    kDelegating,  // A plugin such as Multus runs mk's own.
  };
  State state = State::kNone;
  bool limits_bandwidth = false;
};

// Routed veth pairs and host-local addresses of this node's pods; to the others VXLAN (port 8472, VNI 1) or
// WireGuard (port 51820, between addresses of IPv6 51821). Or what CNI plugins make.
class PodNetwork {
 public:
  virtual ~PodNetwork() = default;
  // From now on `changed` hears of each change of ready() and missing() that comes by itself.
  virtual void start(rt::Group& /*group*/, std::function<void()> /*changed*/) {}
  // Makes the rules and the devices, or adopts them; may be called again with the same config.
  virtual rt::Task<Result<void>> configure(PodNetworkConfig config) = 0;
  virtual bool ready() const = 0;
  // Why it is not ready.
  virtual std::string missing() const { return "the node has no pod CIDR yet"; }
  // False: a sandbox with these addresses is of a range that the node no longer has, and must be replaced.
  virtual bool has_addresses(const std::vector<std::string>& /*addresses*/) const { return true; }
  // The value of mk.io/former-pod-networks, from the node's disk.
  virtual std::string former_networks() const { return ""; }
  virtual std::string vtep_mac() const = 0;
  // As PeerNode's; "" with kOff, and where the kernel has no WireGuard.
  virtual std::string public_key() const { return ""; }
  // Level-triggered: the complete list of the other nodes.
  virtual rt::Task<Result<void>> set_peers(std::vector<PeerNode> peers) = 0;
  // Level-triggered. No installer's container may start before the call that names its directory.
  virtual void set_installers(PluginInstallers /*installers*/) {}
  virtual AddedPlugins added_plugins() const { return {}; }
  // Makes again what others removed of devices, routes and rules since; cheap when nothing is missing.
  virtual rt::Task<Result<void>> mend(RepairScope /*scope*/) { co_return ok(); }
  // Counts the calls of mend() that repaired the network or found a change in the host's firewall.
  virtual std::uint64_t disturbances() const { return 0; }
  // Sends probes from the position of a pod.
  virtual rt::Task<NetworkVerdict> check(NetworkCheckTargets /*targets*/) { co_return NetworkVerdict(); }
  // Removes devices and rules (mk's end on this node, not a restart).
  virtual rt::Task<Result<void>> tear_down() = 0;
};

// Both sides of a node's network: the kubelet configures it, and the runtime attaches pods to it.
class AttachingNetwork : public PodNetwork, public PodAttachments {};

struct NodeNetworkOptions {
  std::string data_dir;
  bool network_plugins = false;  // CNI plugins connect the pods
  std::string cni_configuration, cni_programs;
};

std::unique_ptr<AttachingNetwork> make_node_network(rt::Loop& loop, rt::Clock& clock, rt::BlockingPool& pool,
                                                    const NodeNetworkOptions& options);

}  // namespace mk::podnetwork
