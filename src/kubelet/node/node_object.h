#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "machine/node_facts.h"
#include "mk/kubelet/kubelet.h"
#include "view/owned.h"
#include "view/resources.h"

// The Node as this kubelet wants it. Pure.
namespace mk::kubelet {

inline constexpr std::string_view kVtepMacAnnotation = "mk.io/vtep-mac";
// "host-gw" on nodes that send to others of their own network without VXLAN, and take what comes so;
// "wireguard-native" on those that send and take nothing unencrypted.
inline constexpr std::string_view kBackendAnnotation = "mk.io/pod-network";
inline constexpr std::string_view kPublicKeyAnnotation = "mk.io/wireguard-public-key";
// "true" on nodes that have --flannel-external-ip. On a server it also offers the node as a relay.
inline constexpr std::string_view kExternalIpAnnotation = "mk.io/flannel-external-ip";
// Flannel's, whose VXLAN has the same port and number, and whose WireGuard the same port: in a cluster of k3s
// that mk takes over node by node, the pods of both reach each other.
inline constexpr std::string_view kFlannelAnnotation = "flannel.alpha.coreos.com/backend-data";
inline constexpr std::string_view kFlannelV6Annotation = "flannel.alpha.coreos.com/backend-v6-data";
inline constexpr std::string_view kFlannelType = "flannel.alpha.coreos.com/backend-type";

// What this node tells the others of its network, for a merge patch. `current`: its Node.
void set_network_annotations(api::Editor<api::Map<std::string_view>> out, const api::Object& current,
                             std::string_view pod_network, const PodNetwork& network);
// As a node wants it with this --flannel-backend, among these others: one that requires it is enough.
Encryption encryption_among(const std::vector<PeerNode>& peers, std::string_view pod_network);

// kInvalid: a label or taint of the options is malformed; the message shows the right form.
Result<api::Object> make_node(const KubeletOptions& options, const NodeFacts& facts);

struct NodeStatusInputs {
  NodeFacts facts;
  NodePressure pressure;
  std::string not_ready;       // why the node can take no pods; "": it can
  std::string ignored_limits;  // which limits of pods it cannot keep; "": it keeps all
  std::vector<ImageInfo> images;
  rt::WallTime now;
  std::map<std::string, DeviceCount> devices;  // by resource
  std::set<std::string> volumes_in_use = {};
  std::optional<NetworkVerdict> network = {};  // none: the condition stays as it is
};
// `current`: the Node of the API. Resources others have added to capacity and allocatable are kept.
Owned<corev1::NodeStatus> make_node_status(const KubeletOptions& options, const NodeStatusInputs& inputs,
                                           corev1::Node current);
// A Node that is not in the API yet, with its first status.
api::Object with_first_status(const KubeletOptions& options, const NodeStatusInputs& inputs,
                              corev1::Node node);
// Conditions that the kubelet writes; others are other people's.
bool is_own_condition(api::Enum<corev1::NodeConditionType> type);
// Do two statuses differ in more than heartbeat times?
bool node_status_changed(corev1::NodeStatus before, corev1::NodeStatus after);

// The other nodes whose status lists an image of one of these names, servers first. A server does not trust
// agents to resolve tags.
std::vector<ImagePeer> nodes_with_image(const std::vector<api::Object>& nodes, const KubeletOptions& own,
                                        const std::vector<std::string>& names);

// The other nodes whose pods can be reached.
// With CNI plugins, a node is a peer without having announced a tunnel.
std::vector<PeerNode> make_peers(const std::vector<api::Object>& nodes, const std::string& own_name,
                                 bool has_plugins = false);

}  // namespace mk::kubelet
