#pragma once

#include <string_view>

#include "mk/netlink/devices.h"

// The interfaces of the pod network, as firewall rules name them.
namespace mk::firewall {

inline constexpr const char* kLinkPrefix =
    netlink::kPodLinkPrefix;  // of each pod's link, and of the next two
// The two ends of one veth pair. The first has the node's address in its pod range, and receives the
// connections that the host's firewall has admitted through the second.
inline constexpr const char* kNodeLink = "vethmk-node";
inline constexpr const char* kGateLink = "vethmk-gate";
inline constexpr const char* kVxlan = "mkvx.1";
inline constexpr const char* kWireGuardDevice = "mkwg0";
// Pods that v1.37.3+mk.5 or an earlier release has started stay on this bridge until they end.
inline constexpr const char* kBridge = "mk0";

inline bool is_own_interface(std::string_view name) {
  return name.starts_with(kLinkPrefix) || name.starts_with("mkv") || name == kWireGuardDevice ||
         name == kBridge;
}

}  // namespace mk::firewall
