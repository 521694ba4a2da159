#include "mk/firewall/host_firewall.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "forwarding_cards.h"
#include "mk/base/files.h"
#include "mk/base/hash.h"
#include "mk/base/strings.h"
#include "mk/firewall/interfaces.h"
#include "mk/firewall/iptables.h"

namespace mk::firewall {
namespace {

using netlink::FilterHook;
using Tool = ForeignChain::Tool;

constexpr std::pair<FilterHook, std::string_view> kFilterChains[] = {
    {FilterHook::kInput, "INPUT"}, {FilterHook::kForward, "FORWARD"}, {FilterHook::kOutput, "OUTPUT"}};

std::string table_family(IpFamily family) {
  return family == IpFamily::kV4 ? "ip" : "ip6";
}

bool uses_nftables(std::string_view saved) {
  return saved.find("(nf_tables)") != std::string_view::npos;
}

bool is_filter_hook(FilterHook hook) {
  return std::ranges::any_of(kFilterChains, [hook](const auto& each) { return each.first == hook; });
}

// The nftables backend of iptables keeps its chains in these tables.
bool is_iptables_table(const netlink::RulesetTable& table) {
  return table.family != "inet" && (table.name == "filter" || table.name == "nat");
}

void add_nftables_table(const netlink::RulesetTable& table, const std::vector<netlink::RulesetChain>& chains,
                        HostFirewall& out) {
  std::vector<netlink::RulesetRule> rules = netlink::ruleset_rules(table);
  std::erase_if(
      rules, [](const auto& rule) { return rule.chain.starts_with("MK-") || rule.jump.starts_with("MK-"); });
  for (const auto& rule : rules)
    out.fingerprint = hash64(fmt::format("{} {} {}", rule.chain, rule.handle, rule.denies), out.fingerprint);
  const auto names = [&rules](const std::string& interface) {
    return std::ranges::any_of(
        rules, [&](const auto& rule) { return rule.expressions.find(interface) != std::string::npos; });
  };
  const bool names_links = names(kLinkPrefix), names_bridge = names(std::string(kBridge) + '\0');
  for (const auto& chain : chains) {
    const auto in_chain = [&chain](const netlink::RulesetRule& rule) { return rule.chain == chain.name; };
    const auto last = std::find_if(rules.rbegin(), rules.rend(), in_chain);
    const std::uint64_t final_denial =
        last != rules.rend() && last->denies && !last->has_conditions ? last->handle : 0;
    const bool by_default = chain.policy_drops || final_denial != 0;
    if (by_default) out.fingerprint = hash64(fmt::format("{} {}", table.name, chain.name), out.fingerprint);
    const auto may_deny = [&](const auto& rule) {
      return in_chain(rule) && (rule.denies || !rule.jump.empty());
    };
    if (!by_default &&
        (std::ranges::none_of(rules, may_deny) || std::ranges::none_of(rules, &netlink::RulesetRule::denies)))
      continue;
    out.chains.push_back({table.name == "firewalld" ? Tool::kFirewalld : Tool::kNftables, table, chain.name,
                          chain.hook.value_or(FilterHook::kForward), by_default, true, names_links,
                          names_bridge, final_denial});
    if (chain.hook == FilterHook::kInput)
      out.denies_by_connection_mark |= denies_by_connection_mark(rules, chain.name);
    // firewalld accepts every translated packet before its zones.
    if (chain.hook == FilterHook::kForward && table.name != "firewalld")
      out.forwarding_cards.merge(cards_of_denying_rules(rules, chain.name));
  }
}

void add_nftables(IpFamily family, bool iptables_has_nftables, HostFirewall& out) {
  std::map<netlink::RulesetTable, std::vector<netlink::RulesetChain>> tables;
  for (auto& chain : netlink::ruleset_chains()) {
    if (!chain.hook || !is_filter_hook(*chain.hook) || chain.table.name.starts_with("mk-")) continue;
    if (chain.table.family != "inet" && chain.table.family != table_family(family)) continue;
    const auto is_built_in = [&chain](const auto& each) { return each.second == chain.name; };
    if (iptables_has_nftables && is_iptables_table(chain.table) &&
        std::ranges::any_of(kFilterChains, is_built_in))
      continue;
    tables[chain.table].push_back(std::move(chain));
  }
  for (const auto& [table, chains] : tables) add_nftables_table(table, chains, out);
}

void add_iptables_chain(IpFamily family, std::string_view saved, FilterHook hook, std::string_view name,
                        HostFirewall& out) {
  ForeignChain chain{Tool::kIptables, {table_family(family), "filter"}, std::string(name), hook};
  chain.denies_by_default = saved.find(fmt::format("\n:{} DROP ", name)) != std::string_view::npos;
  chain.precedes_mk = false;
  bool may_deny = false, is_after_mk = false;
  std::string_view last_target;
  for_each_rule(saved, [&](const SavedRule& rule) {
    if (rule.table != "filter" || rule.chain != name) return;
    if (rule.target.starts_with("MK-")) {
      is_after_mk |= rule.target == "MK-INPUT" || rule.target == "MK-FORWARD";
    } else if (rule.target != "ACCEPT" && rule.target != "LOG") {
      may_deny = true;
      last_target = rule.is_unconditional() ? rule.target : "";
      chain.precedes_mk |= !is_after_mk;
      chain.denies_by_default |= rule.denies_all();
      if (rule.target.starts_with("ufw")) chain.tool = Tool::kUfw;
    }
  });
  chain.denies_by_default |= chains_that_deny_all(saved).contains(last_target);
  out.fingerprint = hash64(fmt::format("{} {}", name, chain.denies_by_default), out.fingerprint);
  if (may_deny || chain.denies_by_default) out.chains.push_back(std::move(chain));
}

bool has_legacy_filter_table(IpFamily family) {
  const char* names = family == IpFamily::kV4 ? "/proc/net/ip_tables_names" : "/proc/net/ip6_tables_names";
  return read_file(names).value_or("").find("filter") != std::string::npos;
}

}  // namespace

bool HostFirewall::depends_on(std::string_view card) const {
  return std::ranges::any_of(forwarding_cards, [card](std::string_view each) {
    return each.ends_with('+') ? card.starts_with(each.substr(0, each.size() - 1)) : card == each;
  });
}

bool HostFirewall::checks_ipv6_sources(IpFamily family) const {
  return family == IpFamily::kV6 && std::ranges::count(chains, Tool::kFirewalld, &ForeignChain::tool) > 0;
}

bool HostFirewall::has_input_chain() const {
  return std::ranges::count(chains, FilterHook::kInput, &ForeignChain::hook) > 0;
}

HostFirewall HostFirewall::denying_own_links() const {
  HostFirewall out = *this;
  std::erase_if(out.chains, [](const ForeignChain& chain) {
    return !chain.denies_by_default || chain.names_pod_links || chain.tool == Tool::kIptables ||
           chain.tool == Tool::kUfw;
  });
  return out;
}

bool HostFirewall::denies_connections() const {
  return std::ranges::any_of(chains, [](const ForeignChain& chain) {
    return chain.hook == FilterHook::kInput && chain.denies_by_default;
  });
}

HostFirewall read_host_firewall(IpFamily family, std::string_view saved) {
  HostFirewall out;
  add_nftables(family, uses_nftables(saved), out);
  for (const auto& [hook, name] : kFilterChains) add_iptables_chain(family, saved, hook, name, out);
  bool names_bridge = false, names_links = false;
  for_each_rule(saved, [&](const SavedRule& rule) {
    if (rule.chain.starts_with("MK-") || rule.target.starts_with("MK-")) return;
    out.fingerprint = hash64(rule.text, hash64(rule.chain, out.fingerprint));
    names_bridge |= std::ranges::count(split(rule.text, ' '), kBridge) > 0;
    names_links |= rule.text.find(kLinkPrefix) != std::string_view::npos;
    out.marks_by_card |= rule.chain == "PREROUTING" && rule.target.ends_with("MARK") &&
                         std::ranges::count(split(rule.text, ' '), "-i") > 0;
  });
  out.iptables_names_only_bridge = names_bridge && !names_links;
  out.forwarding_cards.merge(cards_of_denying_rules(saved));
  out.denies_by_connection_mark |= denies_by_connection_mark(saved);
  // Without a default of the input chains, a forward chain of nftables that denies by default is the
  // firewall.
  for (const ForeignChain& chain : out.chains)
    if (chain.tool == Tool::kNftables && chain.hook == FilterHook::kForward && chain.denies_by_default &&
        !out.denies_connections())
      out.forwarding_cards.emplace("+");
  if (uses_nftables(saved) && has_legacy_filter_table(family))
    for (const auto& [hook, name] : kFilterChains)
      out.chains.push_back(
          {Tool::kLegacyIptables, {table_family(family), "filter"}, std::string(name), hook});
  return out;
}

}  // namespace mk::firewall
