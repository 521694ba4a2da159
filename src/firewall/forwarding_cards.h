#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "mk/netlink/ruleset.h"

// The gate's copy of a packet arrives at mk's own link, so rules that deny by the card of arrival would
// misjudge it. These pure functions find such rules.
namespace mk::firewall {

// The cards that denying forwarding rules name, and those that any denying rule exempts.
std::set<std::string> cards_of_denying_rules(std::string_view saved);

// The same for a forward chain of nftables, and the chains that it leads to.
std::set<std::string> cards_of_denying_rules(const std::vector<netlink::RulesetRule>& rules,
                                             const std::string& chain);

}  // namespace mk::firewall
