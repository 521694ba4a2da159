#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "mk/netlink/ruleset.h"

// These pure functions find the rules that would misjudge a packet because of the gate. Its copy arrives at
// mk's own link instead of its card, and the original has a bit in its connection mark.
namespace mk::firewall {

// The cards that denying forwarding rules name, and those that any denying rule exempts.
std::set<std::string> cards_of_denying_rules(std::string_view saved);

// The same for a forward chain of nftables, and the chains that it leads to.
std::set<std::string> cards_of_denying_rules(const std::vector<netlink::RulesetRule>& rules,
                                             const std::string& chain);

// Whether an input chain leads to a rule that denies by the whole value of the connection mark.
bool denies_by_connection_mark(std::string_view saved);
bool denies_by_connection_mark(const std::vector<netlink::RulesetRule>& rules, const std::string& chain);

}  // namespace mk::firewall
