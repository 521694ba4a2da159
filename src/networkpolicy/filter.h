#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "mk/api/types.h"
#include "mk/netlink/nftables.h"
#include "mk/networkpolicy/network_policies.h"
#include "mk/policyrules/policy.h"

namespace mk::networkpolicy {

using policyrules::Peer, policyrules::PodSelector, policyrules::Policy, policyrules::Port, policyrules::Rule;

enum class Role { kPod, kGatewaySource, kGatewayListener };

// What policies ask of a pod, with its address of one family. One of another node matters only as the other
// end.
struct Pod {
  std::string uid;
  api::JsonObject labels;
  std::optional<IpAddress> address;
  std::vector<Port> ports;  // those with names
  bool local = false;
  Role role = Role::kPod;
  std::string node;
  std::vector<IpAddress> aliases;  // an ipBlock with one of these admits a kGatewaySource
  bool has_sandbox = false;        // the address is that of its sandbox on this node, and not of its status
  bool operator==(const Pod&) const = default;
};

// The packet filter for one family that policies, pods and namespaces make on this node; and what of it the
// kernel lacks. A pod that comes, goes or changes somewhere is a change of few elements, whatever else there
// is. Pure.
//
// A packet from a pod of this node goes through the chain of what leaves that pod, and one to such a pod
// through the chain of what enters it. These have a jump for each policy that selects the pod, and drop what
// none of them accepts. Pods that no policy selects have no chain. Of the node's own packets, only those of
// the gateway go through a chain.
class Filter {
 public:
  explicit Filter(IpFamily family, LocalServers local = {});
  IpFamily family() const { return family_; }

  void put_policy(const api::Key& key, const Policy& policy);
  void remove_policy(const api::Key& key);
  void put_namespace(const std::string& name, api::JsonObject labels);
  void remove_namespace(const std::string& name);
  void put_pod(const api::Key& key, Pod pod);
  void remove_pod(const api::Key& key);
  void put_node(const std::string& name, std::vector<IpRange> pod_ranges);  // none: it is gone
  void put_gateways(const api::GatewayView& view, const std::string& own_node);

  const Pod* pod(const api::Key& key) const;
  bool isolates(const api::Key& pod) const;  // this node's, and some policy selects it

  // What changed since the last call, whose changes must have been made.
  void write_changes(netlink::FilterChanges& out);
  // All of it, into an empty table.
  void write_everything(netlink::FilterChanges& out);

 private:
  using Rules = std::shared_ptr<const std::vector<netlink::FilterRule>>;
  enum Direction { kIn, kOut };

  // A set of the kernel's, and what pods give to it: the addresses of some, or the ports that have a name.
  struct Members {
    std::optional<Peer> peer;
    Port port;
    Role role = Role::kPod;
  };
  using Sets = std::map<std::string, Members>;
  using RuleChains = std::map<std::string, Rules>;
  // A policy as rules, by direction.
  struct Terms {
    Policy policy;
    bool isolates[2] = {};
    RuleChains chains[2];  // its own and those that it jumps to; none if it allows nothing
    Sets sets;             // that the rules name
  };
  // Several pods may name one address: a pod that has not ended yet, or one of a node that lies.
  struct Claims {
    std::vector<api::Key> pods;  // in the order of their claims
    std::optional<api::Key> holder;
  };
  struct Plan {
    Sets sets;
    RuleChains chains;
    std::map<std::string, std::string> chain_of[2];  // by the pod's address
  };

  netlink::FilterRule match_members(const Peer& peer, Role role, Direction direction, Sets& sets) const;
  void match_peer(const Peer& peer, Direction direction, Sets& sets,
                  std::vector<netlink::FilterRule>& out) const;
  void write_node_chains(netlink::FilterChanges& out) const;
  void set_own_gateway(policyrules::GatewayPeer gateway);
  std::vector<netlink::FilterRule> match_ports(const netlink::FilterRule& peer,
                                               const std::vector<Port>& ports, Sets& sets) const;
  RuleChains make_chains(const api::Key& key, const std::vector<Rule>& rules, Direction direction,
                         Sets& sets) const;
  std::vector<std::string> keys_of(const Members& members, const api::Key& key, const Pod& pod) const;
  template <class Visit>
  void each_policy_of(const api::Key& key, const Pod& pod, Visit visit) const;
  bool holds_address(const api::Key& key, const Pod& pod) const;
  int credibility(const Pod& pod) const;
  void set_holder(Claims& claims, std::optional<api::Key> holder);
  void elect_holder(Claims& claims);
  void change_namespace(const std::string& name, std::optional<api::JsonObject> labels);
  void count(const api::Key& key, const Pod& pod, bool present);
  Plan make_plan() const;
  void add_sets(netlink::FilterChanges& out, const Plan& after) const;
  static void write_chains(netlink::FilterChanges& out, const Plan& before, const Plan& after);

  IpFamily family_;
  LocalServers local_;
  policyrules::GatewayPeer own_gateway_;
  std::set<api::Key> gateways_;  // their keys in pods_
  std::map<std::string, api::JsonObject> namespaces_;
  std::map<api::Key, Pod> pods_;  // ordered: a namespace is a range
  std::set<api::Key> local_pods_;
  std::map<IpAddress, Claims> claims_;
  std::set<IpAddress> contested_;
  std::map<std::string, std::vector<IpRange>> pod_ranges_;  // by node
  std::map<api::Key, Terms> policies_;

  Plan written_;
  // Elements to add (true) or to remove, by set.
  std::map<std::string, std::map<std::string, bool>> changed_;
  bool plan_changed_ = true;
};

}  // namespace mk::networkpolicy
