#include "forwarding_cards.h"

#include <algorithm>
#include <map>

#include "mk/base/strings.h"
#include "mk/firewall/interfaces.h"
#include "mk/firewall/iptables.h"

namespace mk::firewall {
namespace {

using ChainGraph = std::multimap<std::string_view, std::string_view>;

std::set<std::string_view> reachable_from(std::vector<std::string_view> open, const ChainGraph& graph) {
  std::set<std::string_view> out;
  while (!open.empty()) {
    const std::string_view next = open.back();
    open.pop_back();
    if (!out.insert(next).second) continue;
    for (auto [edge, end] = graph.equal_range(next); edge != end; ++edge) open.push_back(edge->second);
  }
  return out;
}

// The rules of other programs in iptables, without their translations.
struct SavedChains {
  explicit SavedChains(std::string_view saved) {
    ChainGraph callers;
    for_each_rule(saved, [&](const SavedRule& rule) {
      if (rule.table == "nat" || rule.chain.starts_with("MK-") || rule.target.starts_with("MK-")) return;
      rules.push_back(rule);
      callees.emplace(rule.chain, rule.target);
      callers.emplace(rule.target, rule.chain);
    });
    denying = reachable_from({"DROP", "REJECT"}, callers);
  }

  std::vector<SavedRule> rules;
  ChainGraph callees;
  std::set<std::string_view> denying;  // the targets that may deny
};

std::vector<const netlink::RulesetRule*> rules_from(const std::vector<netlink::RulesetRule>& rules,
                                                    const std::string& chain) {
  ChainGraph callees;
  for (const netlink::RulesetRule& rule : rules) callees.emplace(rule.chain, rule.jump);
  const auto reached = reachable_from({chain}, callees);
  std::vector<const netlink::RulesetRule*> out;
  for (const netlink::RulesetRule& rule : rules)
    if (reached.contains(rule.chain)) out.push_back(&rule);
  return out;
}

}  // namespace

std::set<std::string> cards_of_denying_rules(std::string_view saved) {
  const auto [rules, callees, denying] = SavedChains(saved);
  const auto forwarding = reachable_from({"FORWARD"}, callees);
  std::set<std::string> out;
  for (const SavedRule& rule : rules) {
    const auto words = split(rule.text, ' ');
    const auto option = std::ranges::find(words, "-i");
    const bool may_deny =
        denying.contains(rule.target) || (rule.target == "RETURN" && denying.contains(rule.chain));
    if (!may_deny || option == words.end() || option + 1 == words.end()) continue;
    const bool is_negated = option != words.begin() && *(option - 1) == "!";
    const std::string_view card = *(option + 1);
    if ((is_negated || forwarding.contains(rule.chain)) && card != "lo" && !is_own_interface(card))
      out.emplace(card);
  }
  return out;
}

std::set<std::string> cards_of_denying_rules(const std::vector<netlink::RulesetRule>& rules,
                                             const std::string& chain) {
  std::set<std::string> out;
  for (const netlink::RulesetRule* rule : rules_from(rules, chain))
    if (rule->denies || rule->leaves_chain) out.insert(rule->cards.begin(), rule->cards.end());
  return out;
}

bool denies_by_connection_mark(std::string_view saved) {
  const SavedChains chains(saved);
  const auto input = reachable_from({"INPUT"}, chains.callees);
  return std::ranges::any_of(chains.rules, [&](const SavedRule& rule) {
    const auto words = split(rule.text, ' ');
    const auto value = std::find(std::ranges::find(words, "connmark"), words.end(), "--mark");
    return input.contains(rule.chain) && chains.denying.contains(rule.target) && words.end() - value > 1 &&
           (value + 1)->find('/') == std::string_view::npos;
  });
}

bool denies_by_connection_mark(const std::vector<netlink::RulesetRule>& rules, const std::string& chain) {
  return std::ranges::any_of(rules_from(rules, chain), [](const netlink::RulesetRule* rule) {
    return rule->compares_connection_mark && (rule->denies || !rule->jump.empty());
  });
}

}  // namespace mk::firewall
