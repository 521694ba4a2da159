#pragma once

// The interfaces of the pod network, as firewall rules name them.
namespace mk::firewall {

inline constexpr const char* kBridge = "mk0";
inline constexpr const char* kVxlan = "mkvx.1";
inline constexpr const char* kWireGuardDevice = "mkwg0";

}  // namespace mk::firewall
