#include "mk/netlink/ruleset.h"

#include <netinet/in.h>  // before the kernel's headers, which then leave out what is in both

#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>

#include <algorithm>
#include <functional>

#include "netfilter.h"

namespace mk::netlink {
namespace {

constexpr std::pair<int, std::string_view> kTableFamilies[] = {
    {NFPROTO_IPV4, "ip"}, {NFPROTO_IPV6, "ip6"}, {NFPROTO_INET, "inet"}};

std::string text_in(std::string_view attributes, int type) {
  const std::string_view value = find_attribute(attributes, type);
  return std::string(value.substr(0, value.find('\0')));
}

// nftables has numbers in network order.
std::optional<std::uint64_t> number_in(std::string_view attributes, int type) {
  const std::string_view value = find_attribute(attributes, type);
  if (value.empty()) return std::nullopt;
  std::uint64_t out = 0;
  for (const char byte : value) out = out << 8 | static_cast<std::uint8_t>(byte);
  return out;
}

void dump(int request, int family, const Attributes& filter,
          const std::function<void(std::string_view)>& visit) {
  NetfilterSocket socket;
  if (!socket.ready() ||
      !socket.send(netfilter_message(NFNL_SUBSYS_NFTABLES << 8 | request, NLM_F_DUMP, family, filter)))
    return;
  socket.receive([&visit](int type, std::string_view payload) {
    if (type == NLMSG_DONE || type == NLMSG_ERROR || payload.size() < sizeof(nfgenmsg)) return false;
    visit(payload.substr(sizeof(nfgenmsg)));
    return true;
  });
}

// `has_name` says that the expression before this one has loaded the name of the card.
void read_expression(std::string_view expression, RulesetRule& rule, bool& has_name) {
  const bool follows_name = std::exchange(has_name, false);
  const std::string name = text_in(expression, NFTA_EXPR_NAME);
  const std::string_view data = find_attribute(expression, NFTA_EXPR_DATA);
  if (name == "immediate") {
    const auto verdict = find_attribute(find_attribute(data, NFTA_IMMEDIATE_DATA), NFTA_DATA_VERDICT);
    rule.denies |= number_in(verdict, NFTA_VERDICT_CODE) == std::uint64_t{NF_DROP};
    rule.leaves_chain |= number_in(verdict, NFTA_VERDICT_CODE).value_or(NF_DROP) > NF_ACCEPT;
    rule.jump = text_in(verdict, NFTA_VERDICT_CHAIN);
  } else if (name == "reject" ||
             (name == "target" && text_in(data, 1) == "REJECT")) {  // 1 is NFTA_TARGET_NAME
    rule.denies = true;
  } else if (name == "masq" ||
             (name == "nat" && number_in(data, NFTA_NAT_TYPE) == std::uint64_t{NFT_NAT_SNAT})) {
    rule.translates_source = true;
  } else if (name != "counter" && name != "log") {
    rule.has_conditions = true;
    const auto key = name == "meta" ? number_in(data, NFTA_META_KEY) : std::nullopt;
    has_name = key == std::uint64_t{NFT_META_IIFNAME} && rule.card.empty();
    for (const std::uint64_t card : {NFT_META_IIF, NFT_META_IIFNAME, NFT_META_IIFGROUP})
      if (key == card) rule.card = "+";
    if (follows_name && name == "cmp") {
      const std::string text(find_attribute(find_attribute(data, NFTA_CMP_DATA), NFTA_DATA_VALUE));
      rule.card = text.ends_with('\0') ? text.substr(0, text.find('\0')) : text + "+";
    }
    rule.denies |= name == "lookup" && number_in(data, NFTA_LOOKUP_DREG) == std::uint64_t{NFT_REG_VERDICT};
  }
}

}  // namespace

std::vector<RulesetChain> ruleset_chains() {
  std::vector<RulesetChain> out;
  for (const auto& family : kTableFamilies) {
    dump(NFT_MSG_GETCHAIN, family.first, {}, [&](std::string_view attributes) {
      RulesetChain& chain = out.emplace_back();
      chain.table = {std::string(family.second), text_in(attributes, NFTA_CHAIN_TABLE)};
      chain.name = text_in(attributes, NFTA_CHAIN_NAME);
      const auto hook = number_in(find_attribute(attributes, NFTA_CHAIN_HOOK), NFTA_HOOK_HOOKNUM);
      if (hook && *hook <= NF_INET_POST_ROUTING) chain.hook = static_cast<FilterHook>(*hook);
      chain.policy_drops = number_in(attributes, NFTA_CHAIN_POLICY) == std::uint64_t{NF_DROP};
    });
  }
  return out;
}

std::vector<RulesetRule> ruleset_rules(const RulesetTable& table) {
  std::vector<RulesetRule> out;
  const auto visit = [&](std::string_view attributes) {
    if (text_in(attributes, NFTA_RULE_TABLE) != table.name) return;  // old kernels ignore the filter
    RulesetRule& rule = out.emplace_back();
    rule.chain = text_in(attributes, NFTA_RULE_CHAIN);
    rule.handle = number_in(attributes, NFTA_RULE_HANDLE).value_or(0);
    rule.expressions = find_attribute(attributes, NFTA_RULE_EXPRESSIONS);
    bool has_name = false;
    for (std::string_view rest = rule.expressions; !rest.empty();) {
      const std::string_view element = find_attribute(rest, NFTA_LIST_ELEM);
      if (element.empty()) break;
      read_expression(element, rule, has_name);
      const auto end = static_cast<std::size_t>(element.data() - rest.data()) + NLA_ALIGN(element.size());
      rest.remove_prefix(std::min(end, rest.size()));
    }
  };
  for (const auto& [number, name] : kTableFamilies)
    if (name == table.family)
      dump(NFT_MSG_GETRULE, number, Attributes().text(NFTA_RULE_TABLE, table.name), visit);
  return out;
}

}  // namespace mk::netlink
