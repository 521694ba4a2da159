#pragma once

#include <string>
#include <vector>

#include "routed_network.h"

// What goes to other nodes' pods encrypted, by the kernel's WireGuard on the device mkwg0. Blocking.
namespace mk::podnetwork {

// The node's own key, made where there is none yet.
Result<std::string> private_key_in(const std::string& path);

// Makes the device with plan.private_key, or adopts it; the pods of the whole cluster are behind it then, and
// those of whom nobody has a key are unreachable. Sets plan.public_key.
Result<void> put_wireguard(Netlink& netlink, RoutedNetwork::Plan& plan);

int wireguard_port(const RoutedNetwork::Plan& plan);  // that of flannel

enum class Way { kNone, kPlain, kEncrypted };
// How this node sends to another one. Both come to the same result.
Way way_to(const RoutedNetwork::Plan& plan, const PeerNode& peer);

// Makes the device know these peers and no others, and updates `relaying`. `before`: those of the last call,
// empty after a start. `attempt`: one that does not answer is looked for at each of its addresses in turn.
// True: others had changed the device.
Result<bool> put_encrypted(const RoutedNetwork::Plan& plan, const std::vector<PeerNode>& peers,
                           const std::vector<PeerNode>& before, RelayChoice& relaying,
                           std::uint64_t attempt = 0);

}  // namespace mk::podnetwork
