#include "mk/netlink/ruleset.h"

#include <net/if.h>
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

void for_each_element(std::string_view list, const std::function<void(std::string_view)>& visit) {
  while (!list.empty()) {
    const std::string_view element = find_attribute(list, NFTA_LIST_ELEM);
    if (element.empty()) break;
    visit(element);
    const auto end = static_cast<std::size_t>(element.data() - list.data()) + NLA_ALIGN(element.size());
    list.remove_prefix(std::min(end, list.size()));
  }
}

std::string card_in(std::string_view data) {
  const std::string text(find_attribute(data, NFTA_DATA_VALUE));
  return text.size() > IFNAMSIZ ? "+" : text.ends_with('\0') ? text.substr(0, text.find('\0')) : text + "+";
}

// The end of an interval has flags.
std::vector<std::string> cards_in_set(int family, const std::string& table, const std::string& set) {
  std::vector<std::string> out;
  const auto add = [&out](std::string_view element) {
    out.push_back(number_in(element, NFTA_SET_ELEM_FLAGS).value_or(0) != 0
                      ? "+"
                      : card_in(find_attribute(element, NFTA_SET_ELEM_KEY)));
  };
  dump(NFT_MSG_GETSETELEM, family,
       Attributes().text(NFTA_SET_ELEM_LIST_TABLE, table).text(NFTA_SET_ELEM_LIST_SET, set),
       [&add](std::string_view part) {
         for_each_element(find_attribute(part, NFTA_SET_ELEM_LIST_ELEMENTS), add);
       });
  return out;
}

// What the expression before this one has loaded.
enum class Loaded : std::uint8_t { kOther, kCardName, kConnectionMark };

struct RuleReader {
  int family;
  const std::string& table;
  RulesetRule& rule;
  Loaded loaded = Loaded::kOther;

  void read_condition(const std::string& name, std::string_view data, Loaded before);
  void operator()(std::string_view expression);
};

void RuleReader::read_condition(const std::string& name, std::string_view data, Loaded before) {
  rule.has_conditions = true;
  const auto key = name == "meta" ? number_in(data, NFTA_META_KEY) : std::nullopt;
  if (key == std::uint64_t{NFT_META_IIFNAME} && rule.cards.empty()) loaded = Loaded::kCardName;
  for (const std::uint64_t card : {NFT_META_IIF, NFT_META_IIFNAME, NFT_META_IIFGROUP})
    if (key == card) rule.cards = {"+"};
  if (name == "ct" && number_in(data, NFTA_CT_KEY) == std::uint64_t{NFT_CT_MARK})
    loaded = Loaded::kConnectionMark;
  rule.compares_connection_mark |= before == Loaded::kConnectionMark && (name == "cmp" || name == "lookup");
  rule.denies |= name == "lookup" && number_in(data, NFTA_LOOKUP_DREG) == std::uint64_t{NFT_REG_VERDICT};
  if (before != Loaded::kCardName) return;
  if (name == "cmp" && number_in(data, NFTA_CMP_OP) == std::uint64_t{NFT_CMP_EQ})
    rule.cards = {card_in(find_attribute(data, NFTA_CMP_DATA))};
  if (name == "lookup" && number_in(data, NFTA_LOOKUP_FLAGS).value_or(0) == 0)
    rule.cards = cards_in_set(family, table, text_in(data, NFTA_LOOKUP_SET));
}

void RuleReader::operator()(std::string_view expression) {
  const Loaded before = std::exchange(loaded, Loaded::kOther);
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
    read_condition(name, data, before);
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
  const auto family =
      std::ranges::find_if(kTableFamilies, [&](const auto& each) { return each.second == table.family; });
  if (family == std::end(kTableFamilies)) return out;
  dump(NFT_MSG_GETRULE, family->first, Attributes().text(NFTA_RULE_TABLE, table.name),
       [&](std::string_view attributes) {
         if (text_in(attributes, NFTA_RULE_TABLE) != table.name) return;  // old kernels ignore the filter
         RulesetRule& rule = out.emplace_back();
         rule.chain = text_in(attributes, NFTA_RULE_CHAIN);
         rule.handle = number_in(attributes, NFTA_RULE_HANDLE).value_or(0);
         rule.expressions = find_attribute(attributes, NFTA_RULE_EXPRESSIONS);
         for_each_element(rule.expressions, RuleReader{family->first, table.name, rule});
       });
  return out;
}

}  // namespace mk::netlink
