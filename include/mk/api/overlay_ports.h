#pragma once

#include <array>

#include "mk/api/object.h"

// The UDP ports of the pod network between nodes.
namespace mk::api {

inline constexpr int kVxlanPort = 8472;
inline constexpr std::array<int, 2> kWireGuardPorts{51820, 51821};  // over IPv4 and IPv6

// One such node makes all nodes use WireGuard. Without one, its ports are free for a VPN server in a pod.
inline bool requires_wireguard(const Object& node) {
  return node && node.annotation("mk.io/pod-network") == "wireguard-native";
}

}  // namespace mk::api
