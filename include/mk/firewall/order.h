#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "mk/base/ip.h"
#include "mk/base/result.h"

// The order in which a packet meets mk's rules: the priorities of its nftables chains, and its jumps in the
// built-in chains of iptables.
namespace mk::firewall {

// Lower priorities come first. iptables has -100 for DNAT, 0 for filtering and 100 for SNAT.
inline constexpr int kServiceDnatPriority = -99;    // iptables has the local redirects, so it goes first
inline constexpr int kServiceFilterPriority = -20;  // marks and rejects before iptables accepts
inline constexpr int kEgressPolicyPriority = -10;
inline constexpr int kIngressPolicyPriority = -9;
inline constexpr int kServiceSnatPriority = 99;  // sets the mark that iptables masquerades

// The bit of the packet mark that requests masquerading. It is the one that kube-proxy uses.
inline constexpr std::uint32_t kMasqueradeMark = 0x4000;
// The bit of the connection mark of a packet that waits for the gate (edge.h). That connection is never
// confirmed.
inline constexpr std::uint32_t kHeldMark = 0x10000000;
// Values of the highest byte of the packet mark of the gate's copy: it must arrive at its card, or at mk's
// link.
inline constexpr std::uint32_t kCopyMarkMask = 0xff000000, kReturnedMark = 0x6d000000, kLinkMark = 0x6c000000;

enum class Owner : std::uint8_t { kServices, kPods, kHostPorts, kGate };

// Restores `chains`, and adds the owner's missing jumps at their places. Behind a firewall, published ports
// stay closed until Owner::kPods has written the chain MK-HOLD. Blocking.
Result<void> put_rules(IpFamily family, const std::string& chains, Owner owner);
// Removes the owner's jumps and their targets, which must not jump to further chains. Blocking.
Result<void> remove_rules(IpFamily family, Owner owner);
// Removes the MK-HOLD that put_rules() has made on a machine without the edge. Blocking.
Result<void> remove_unused_hold(IpFamily family);

// These two read the output of iptables-save.

// Input for iptables-restore that adds the owner's missing jumps; "" if none is missing.
std::string missing_jumps(std::string_view saved, Owner owner);
// The owner's jumps and the rules in their targets, to see whether another program has changed them.
std::string own_rules(std::string_view saved, Owner owner);

}  // namespace mk::firewall
