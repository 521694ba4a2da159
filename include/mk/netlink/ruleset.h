#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "mk/netlink/nftables.h"

// These blocking functions read the nftables rules of all programs. A kernel without nftables has none.
namespace mk::netlink {

struct RulesetTable {
  std::string family;  // "ip", "ip6" or "inet"
  std::string name;
  auto operator<=>(const RulesetTable&) const = default;
};

struct RulesetChain {
  RulesetTable table;
  std::string name;
  std::optional<FilterHook> hook;  // of a base chain
  bool policy_drops = false;
};

struct RulesetRule {
  std::string chain;
  std::uint64_t handle = 0;        // unique in its table
  std::string jump;                // the chain that it jumps or goes to
  bool denies = false;             // it drops or rejects, or a map chooses its verdict
  bool translates_source = false;  // it masquerades
  bool leaves_chain = false;       // it jumps or returns
  bool has_conditions = false;
  bool compares_connection_mark = false;  // without a mask
  // The devices of arrival that it tells apart from the others. As in iptables, a final "+" stands for any
  // ending, so "+" alone is used for a negation, an index or a group.
  std::vector<std::string> cards;
  std::string expressions;  // in the kernel's encoding
};

std::vector<RulesetChain> ruleset_chains();
std::vector<RulesetRule> ruleset_rules(const RulesetTable& table);

}  // namespace mk::netlink
