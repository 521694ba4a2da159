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
// The bits of a connection's first packet that comes from outside, and that waits for the gate (edge.h).
inline constexpr std::uint32_t kOutsideMark = 0x1000, kHeldMark = 0x800;
inline constexpr std::uint32_t kReturnedMark = 0x400;  // The gate has returned the packet to its card.

enum class Owner : std::uint8_t { kServices, kPods, kHostPorts, kGate };

// Restores `chains`, and adds the owner's missing jumps at their places. Blocking.
Result<void> put_rules(IpFamily family, const std::string& chains, Owner owner);
// Removes the owner's jumps and their targets, which must not jump to further chains. Blocking.
Result<void> remove_rules(IpFamily family, Owner owner);

// These two read the output of iptables-save.

// Input for iptables-restore that adds the owner's missing jumps; "" if none is missing.
std::string missing_jumps(std::string_view saved, Owner owner);
// The owner's jumps and the rules in their targets, to see whether another program has changed them.
std::string own_rules(std::string_view saved, Owner owner);

}  // namespace mk::firewall
