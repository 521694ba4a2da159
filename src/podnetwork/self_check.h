#pragma once

#include <array>
#include <string>
#include <vector>

#include "mk/podnetwork/network_check.h"
#include "routed_network.h"

// Checks the pod network from two empty network namespaces that are connected like pods.
namespace mk::podnetwork {

// Their sandbox ids, which no real sandbox has.
inline constexpr std::array<const char*, 2> kCheckSandboxes = {"network-check-client",
                                                               "network-check-server"};

struct SelfCheck {
  RoutedNetwork::Plan plan;
  std::array<std::vector<IpAddress>, 2> addresses;  // leased for kCheckSandboxes
  std::vector<PeerNode> plain, encrypted;           // the other nodes, by the way to them
  RelayChoice relaying;
  NetworkCheckTargets targets;
};

// Takes milliseconds if all is well, and up to four seconds otherwise. Blocking.
Result<NetworkVerdict> run_self_check(const SelfCheck& check);

// Checks from the node's own network namespace that another program implements Services. Blocking.
Result<NetworkVerdict> check_foreign_proxy(const NetworkCheckTargets& targets);

}  // namespace mk::podnetwork
