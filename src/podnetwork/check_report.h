#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "mk/firewall/host_firewall.h"
#include "mk/podnetwork/network_check.h"
#include "routed_network.h"

// Turns the answers to the probes of a network check into the node's condition.
namespace mk::podnetwork {

struct AddressResult {
  IpAddress address;
  bool is_reached = false;
};

struct NodeResult {  // of one address family
  std::string name;
  firewall::Traffic inbound;  // how its answers arrive
  bool is_reached = false;
  std::optional<bool> passes_full_size = {};  // unknown if the node answers no ping
  bool is_relayed = false;
  bool lacks_handshake = false;  // of WireGuard
};

struct CheckResults {
  std::vector<AddressResult> pods, dns, api;
  std::vector<NodeResult> nodes;
  std::string relay = {};
};

using Diagnoser = std::function<std::optional<firewall::Diagnosis>(const firewall::Traffic&)>;
// Reads the host's firewall. Blocking.
std::optional<firewall::Diagnosis> diagnose_on_this_host(const firewall::Traffic& traffic);

NetworkVerdict verdict_of(const CheckResults& results, const RoutedNetwork::Plan& plan,
                          const Diagnoser& diagnose);
// Reads only `dns` and `api`, which the node itself has probed.
NetworkVerdict foreign_proxy_verdict(const CheckResults& results);

}  // namespace mk::podnetwork
