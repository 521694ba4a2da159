#include "mk/firewall/firewall_copy.h"

#include <algorithm>
#include <set>

#include "mk/base/ip_set.h"
#include "mk/base/strings.h"
#include "mk/firewall/iptables.h"
#include "run_iptables.h"

namespace mk::firewall {
namespace {

bool has_any_of(std::string_view line, std::initializer_list<std::string_view> words) {
  return std::ranges::any_of(words, [line](auto word) { return line.find(word) != std::string_view::npos; });
}

// A translation would take a probe away. mk's chains stay, empty, so that their jumps keep their places.
std::string foreign_iptables_rules(std::string_view saved) {
  std::string out;
  bool is_copied = true;
  for (const std::string_view line : split(saved, '\n')) {
    if (line.starts_with('*')) is_copied = line != "*nat";
    if (is_copied && !line.starts_with('#') && !has_any_of(line, {"-A MK-", "--match-set "}))
      out.append(line).push_back('\n');
  }
  return out;
}

// A table with an owner would vanish with the program that loads it.
std::string foreign_nftables_rules(std::string_view listed) {
  std::string out;
  bool is_in_own_chain = false;
  for (const std::string_view line : split(listed, '\n')) {
    is_in_own_chain |= line.starts_with("\tchain MK-");
    if (!is_in_own_chain && !has_any_of(line, {"jump MK-", "flags owner"})) out.append(line).push_back('\n');
    is_in_own_chain &= line != "\t}";
  }
  return out;
}

}  // namespace

Result<FirewallCopy> copy_firewall(IpFamily family, const HostFirewall& firewall, std::string_view saved) {
  using Tool = ForeignChain::Tool;
  // Tables that only nft can print have an outline at the end, which cannot be loaded.
  saved = saved.substr(0, saved.find("# Read over netlink"));
  FirewallCopy out{{{{iptables_program(family, "restore")}, foreign_iptables_rules(saved)}}};
  const bool has_legacy = std::ranges::count(firewall.chains, Tool::kLegacyIptables, &ForeignChain::tool) > 0;
  if (has_legacy) {
    MK_ASSIGN(const std::string legacy, run_iptables({iptables_program(family, "legacy-save")}));
    out.parts.push_back({{iptables_program(family, "legacy-restore")}, foreign_iptables_rules(legacy)});
  }
  std::set<netlink::RulesetTable> tables;
  for (const netlink::RulesetChain& chain : netlink::ruleset_chains()) {
    const auto& [table_family, name] = chain.table;
    const bool is_own_family = table_family == (family == IpFamily::kV4 ? "ip" : "ip6");
    const bool is_saved =
        is_own_family && has_any_of(saved, {"(nf_tables)"}) && has_any_of(saved, {"\n*" + name + "\n"});
    if ((is_own_family || table_family == "inet") && !is_saved && name != "nat" && !name.starts_with("mk-"))
      tables.insert(chain.table);
  }
  for (const auto& [table_family, name] : tables) {
    MK_ASSIGN(const std::string listed,
              run_iptables({"nft", "--stateless", "list", "table", table_family, name}));
    out.parts.push_back({{"nft", "-f", "-"}, foreign_nftables_rules(listed)});
  }
  return out;
}

bool FirewallCopy::mentions(std::string_view word) const {
  return std::ranges::any_of(parts, [word](const Part& part) { return has_any_of(part.text, {word}); });
}

std::vector<IpRange> FirewallCopy::mentioned_ranges(IpFamily family) const {
  std::set<IpRange> out;
  for (const Part& part : parts)
    for (const std::string_view line : split(part.text, '\n')) {
      if (has_any_of(line, {"-j DROP", "-j REJECT", " drop", " reject"})) continue;
      std::string words(line);
      std::ranges::replace_if(
          words, [](char each) { return each == ',' || each == '-'; }, ' ');
      for (const std::string_view word : split(words, ' ')) {
        const auto address = IpAddress::parse(trim(word));
        const auto range = address ? IpSet::only(*address) : IpRange::parse(trim(word));
        if (range && range->family() == family && range->address.names_one_machine())
          out.insert(range->network());
      }
    }
  return {out.begin(), out.end()};
}

Result<void> FirewallCopy::load() const {
  for (const Part& part : parts) MK_TRY(run_iptables(part.loader, part.text));
  return ok();
}

}  // namespace mk::firewall
