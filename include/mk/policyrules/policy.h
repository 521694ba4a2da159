#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "mk/api/gateway_service.h"
#include "mk/api/object.h"
#include "mk/api/selector.h"
#include "mk/api/views/corev1.h"
#include "mk/base/ip.h"
#include "mk/base/result.h"

// NetworkPolicies as the API has them, read once.
namespace mk::policyrules {

// The gateway is a process of its node, but policies see it as a pod of kube-system.
struct GatewayPeer {
  api::JsonObject namespace_labels;
  std::optional<api::JsonObject> labels;  // absent if the pod's node cannot tell it from its node
  std::vector<IpAddress> addresses;       // an ipBlock with one of these admits it
  bool operator==(const GatewayPeer&) const = default;
};

api::JsonObject gateway_labels(const std::map<std::string, std::string>& further);
std::vector<IpAddress> gateway_addresses(const api::GatewayEndpoint& gateway);

struct PodSelector {
  std::string ns;  // of this namespace alone; "": of all that `namespaces` selects
  api::LabelSelector namespaces, pods;
  // `namespace_labels` is null if the namespace is unknown.
  bool matches(std::string_view pod_ns, const api::JsonObject* namespace_labels,
               const api::JsonObject& labels) const;
  std::string str() const;  // the same for selectors that are the same
};

// Who may be at the other end: pods, or addresses.
struct Peer {
  std::optional<PodSelector> pods;
  IpRange range;
  std::vector<IpRange> except;
  bool has_any(const std::vector<IpAddress>& addresses) const;  // of an ipBlock
  std::string str() const;
};

struct Port {
  int protocol = 0;  // as in IP's header
  int first = 0, last = 0;
  std::string name;  // instead of numbers
  bool operator==(const Port&) const = default;
};

struct Rule {
  bool anybody = true;  // or `peers`
  std::vector<Peer> peers;
  std::vector<Port> ports;  // none: all

  bool admits(const GatewayPeer& gateway) const;
  bool opens(int protocol, int number, const std::vector<Port>& named_ports) const;
};

struct Policy {
  api::LabelSelector pods;
  // What may reach the pods, and what they may reach; absent where the policy does not speak of it.
  std::optional<std::vector<Rule>> ingress, egress;
  std::size_t cost = 0;  // about the number of its rules in the kernel
};

inline constexpr std::size_t kPolicyShare = 64'000;  // of the costs of one namespace

// kInvalid: the policy needs too many rules or sets (docs/reference/bounds.md).
Result<Policy> read_policy(const api::Object& object);
// Isolates the same pods in the same directions, and allows nothing.
Policy read_closed_policy(const api::Object& object);

std::vector<Port> read_named_ports(api::corev1::Pod pod);
int protocol_number(api::Enum<api::corev1::Protocol> protocol);  // empty: TCP

}  // namespace mk::policyrules
