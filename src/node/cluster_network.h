#pragma once

#include <map>
#include <string>

#include "mk/api/object.h"
#include "mk/instance/options.h"

namespace mk::node {

// The settings of the network and of images that the servers decide for all nodes, as in k3s. Servers publish
// them as labels of the EndpointSlice default/kubernetes, and an agent reads them when it starts.
struct ClusterNetwork {
  bool has_plugins = false;        // --flannel-backend none
  bool has_foreign_proxy = false;  // --disable-kube-proxy, which needs plugins
  bool uses_external_ips = false;  // --flannel-external-ip, which needs mk's pod network
  bool routes_directly = false;    // --flannel-backend host-gw
  // --flannel-backend wireguard-native with --disable-agent. Other servers ask for encryption through their
  // Nodes, which agents follow without a restart.
  bool encrypts = false;
  bool shares_images = false;        // --embedded-registry
  bool always_pulls_images = false;  // the admission plugin AlwaysPullImages, which of(options) does not see
  bool is_copy = false;              // so the agent confines its pods

  static ClusterNetwork of(const instance::Options& options);
  static ClusterNetwork of(const api::Object& api_slice);
  std::map<std::string, std::string> labels() const;

  // An agent's options with these settings. The agent keeps a backend of its own unless plugins connect pods
  // or the servers ask for encryption.
  instance::Options applied_to(instance::Options options) const;

  // For a start without a server.
  static ClusterNetwork load(const instance::Options& options);
  Result<void> save(const instance::Options& options) const;

  bool operator==(const ClusterNetwork&) const = default;
};

// The flag of a server that has no effect with its --flannel-backend, and the reason; "" if there is none.
std::string ignored_network_flag(const instance::Options& options);

}  // namespace mk::node
