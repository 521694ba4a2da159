#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "mk/api/gateway_service.h"
#include "mk/base/ip.h"
#include "mk/client/client.h"
#include "mk/rt/blocking.h"
#include "mk/rt/clock.h"
#include "mk/rt/loop.h"
#include "mk/rt/random.h"

namespace mk::networkpolicy {

// Describes how policies see the servers that are processes of a pod's own node.
struct LocalServers {
  std::vector<IpAddress> redirected;  // Service rules lead here, and policies see `addresses` instead.
  std::vector<IpAddress> addresses;   // of the node
  int dns_port = 0;                   // is open to every pod
  // Policies select the gateway by these labels as well as by its own.
  std::map<std::string, std::string> gateway_labels = {};
  // A rule that opens the value also opens the gateway's port that is the key.
  std::map<int, int> gateway_port_aliases = {};
};

// A sandbox of this node that has its network.
struct Sandbox {
  api::Key pod;
  std::string uid;
  std::vector<std::string> addresses;
};
using ListSandboxes = std::function<rt::Task<std::vector<Sandbox>>()>;

// Keeps from the pods of this node what NetworkPolicies forbid, in nftables' table "mk-network-policies" of
// each family. Connections from the node to its pods always pass, except for the gateway's, and so do
// connections that are open when a policy comes. Pods and namespaces are read from the first policy on.
class NetworkPolicies {
 public:
  virtual ~NetworkPolicies() = default;
  virtual rt::Task<> start() = 0;
  // Leaves the rules as they are: a restart must open no pod.
  virtual rt::Task<> stop() = 0;
  // For a pod of this node that has got its addresses, and runs nothing yet: returns once the rules for it
  // are in force. An error when there are such rules, and the kernel does not take them.
  virtual rt::Task<Result<void>> admit(api::Object pod, std::vector<std::string> addresses) = 0;
  // Policies select the gateways as if they were pods of kube-system.
  virtual void see_gateways(const api::GatewayView& view) = 0;
};

// `families`: those that pods have. `client` reads NetworkPolicies, pods and namespaces. References must
// outlive the object. `sandboxes` must know those of an earlier mk from start() on.
std::unique_ptr<NetworkPolicies> make_network_policies(rt::Loop& loop, rt::Clock& clock, rt::Random& random,
                                                       rt::BlockingPool& pool, client::Client& client,
                                                       std::string node_name,
                                                       const std::vector<IpFamily>& families,
                                                       const LocalServers& local = {},
                                                       ListSandboxes sandboxes = {});

// For nodes that enforce none, and at mk's end.
rt::Task<Result<void>> remove_rules(rt::BlockingPool& pool);

}  // namespace mk::networkpolicy
