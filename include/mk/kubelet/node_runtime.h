#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "mk/base/ip.h"
#include "mk/kubelet/network_check.h"
#include "mk/kubelet/runtime.h"
#include "mk/rt/blocking.h"
#include "mk/rt/group.h"
#include "mk/rt/loop.h"

namespace mk::kubelet {

struct NodeRuntimeOptions {
  std::string data_dir;     // "/var/lib/mk/agent": images, overlay, pods
  std::string run_dir;      // "/run/mk/agent" or below data_dir: sockets, namespaces, runc state
  std::string root_cgroup;  // --root-cgroup: "" or "mk-a": every cgroup of this node lives below it
  std::string registries_yaml = "/etc/mk/registries.yaml";  // k3s' format; need not exist
  bool disable_default_registry_endpoint = false;
  std::string node_name;
  bool share_images = false;  // keeps images as they came too, for other nodes
  bool selinux = false;       // containers and their files get SELinux labels
  // The first of them that is installed runs the pods whose RuntimeClass says nothing.
  std::vector<std::string> runtimes = {"runc", "crun"};
  // OCI runtimes by the handler that RuntimeClasses name them with: programs with runc's command line.
  // Those of runc, crun and NVIDIA need no entry: see runtime_handlers.h.
  std::map<std::string, std::string> handlers;
  std::string default_handler;  // of pods without a RuntimeClass; "": one of `runtimes`
  std::string toolkit_folder = "/usr/local/nvidia/toolkit";  // of NVIDIA's GPU operator; precedes PATH
  bool nonroot_devices = false;  // a container's devices belong to its runAsUser and runAsGroup
  // Where vendors describe devices (Container Device Interface); later ones win.
  std::vector<std::string> cdi_folders = {"/etc/cdi", "/var/run/cdi"};
  // Pods are connected by CNI plugins, found where containerd and CRI-O look too.
  bool network_plugins = false;
  std::string cni_configuration = "/etc/cni/net.d", cni_programs = "/opt/cni/bin";
};

// Whether WireGuard encrypts what goes to other nodes' pods.
enum class Encryption {
  kOff,
  kOffered,   // to nodes that have a key; the rest is as without it
  kRequired,  // nothing else is sent to other nodes, or taken from them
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

// Bridge, veth pairs and host-local addresses of this node's pods; to the others VXLAN (port 8472, VNI 1) or
// WireGuard (port 51820, between addresses of IPv6 51821). Or what CNI plugins make.
class PodNetwork {
 public:
  virtual ~PodNetwork() = default;
  // From now on `changed` hears of each change of ready() and missing() that comes by itself.
  virtual void start(rt::Group& /*group*/, std::function<void()> /*changed*/) {}
  // Makes the bridge and the VXLAN device, or adopts them; may be called again with the same config.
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
  // Makes again what others removed of devices, routes and rules since; cheap when nothing is missing.
  virtual rt::Task<Result<void>> mend() { co_return ok(); }
  // Counts the calls of mend() that repaired the network or found a change in the host's firewall.
  virtual std::uint64_t disturbances() const { return 0; }
  // Sends probes from the position of a pod.
  virtual rt::Task<NetworkVerdict> check(NetworkCheckTargets /*targets*/) { co_return NetworkVerdict(); }
  // Removes bridge, VXLAN and rules (mk's end on this node, not a restart).
  virtual rt::Task<Result<void>> tear_down() = 0;
};

// Proves that this node can run containers: by running one with all that a pod's has.
class NodeTrial {
 public:
  virtual ~NodeTrial() = default;
  // The error is one sentence that says what to change on this machine.
  virtual rt::Task<Result<void>> run() = 0;
  virtual rt::Task<> clean_up() = 0;  // after run(), however that ended, be it with the process
  // Which limits of pods this machine cannot keep, with the cure; "": it keeps all.
  virtual std::string ignored_limits() const = 0;
};

struct NodeRuntime {
  // In this order: the containers use the other two and are destroyed first.
  std::unique_ptr<PodNetwork> network;
  std::unique_ptr<ImageStore> images;
  std::unique_ptr<ContainerRuntime> containers;
  std::unique_ptr<NodeTrial> trial;  // nullptr: nothing to prove (a node in memory)
  // Of the kubelet's metrics what the runtime measures itself, in Prometheus' text format; may be empty, and
  // outlive the rest.
  std::function<std::string()> metrics;
  bool labels_containers = false;  // with SELinux
  std::string selinux_ignored;     // why NodeRuntimeOptions::selinux has no effect; "": it has, or it is off
  std::string default_runtime_problem;  // why pods without a RuntimeClass cannot start; "": they can
};

// The first of `runtimes` that is installed, as an absolute path.
Result<std::string> find_runtime(const NodeRuntimeOptions& options);

// kInvalid/kNotFound with what to install or change when the node cannot run containers (no runc, no
// overlayfs, no cgroups, data directory not writable).
Result<NodeRuntime> make_node_runtime(rt::Loop& loop, rt::Clock& clock, rt::BlockingPool& pool,
                                      NodeRuntimeOptions options);

}  // namespace mk::kubelet
