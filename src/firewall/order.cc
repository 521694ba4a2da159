#include "mk/firewall/order.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <mutex>
#include <set>

#include "jump_text.h"
#include "mk/firewall/host_firewall.h"
#include "mk/firewall/iptables.h"

namespace mk::firewall {
namespace {

constexpr int kAttempts = 3;

// kFront precedes the rules of other programs, so that a firewall's final DROP does not come first.
// kBeforeDefault follows their rules, and precedes only what applies to all remaining packets.
enum class Place : std::uint8_t { kFront, kBack, kBeforeDefault };

constexpr const char* kNew = "-m conntrack --ctstate NEW ";
constexpr const char* kTunnelPort = "-p udp -m udp --dport 8472 ";

struct Jump {
  std::string_view table, from, to;
  Owner owner;
  Place place;
  const char* match = "";

  bool is_in_chain_of(const SavedRule& rule) const { return rule.table == table && rule.chain == from; }
  bool is(const SavedRule& rule) const { return is_in_chain_of(rule) && rule.target == to; }

  std::string text() const {
    const char* comment = owner == Owner::kServices ? "-m comment --comment \"mk services\" "
                                                    : "-m comment --comment \"mk pods\" ";
    return fmt::format("{}{}-j {}", match, place == Place::kFront ? comment : "", to);
  }
};

// All jumps, in their order. Services reject what has no endpoints before the pod network accepts it.
constexpr Jump kJumps[] = {
    {"mangle", "PREROUTING", "MK-EDGE", Owner::kPods, Place::kFront},
    {"mangle", "INPUT", "MK-TUNNEL", Owner::kPods, Place::kFront, kTunnelPort},
    {"mangle", "FORWARD", "MK-TUNNEL-FORWARD", Owner::kPods, Place::kFront, kTunnelPort},
    {"mangle", "FORWARD", "MK-ROUTER", Owner::kPods, Place::kFront},
    {"nat", "", "MK-HOLD", Owner::kPods, Place::kFront},  // The rules of published ports jump to it.
    {"nat", "PREROUTING", "MK-SERVICES", Owner::kServices, Place::kFront},
    {"nat", "PREROUTING", "MK-HOSTPORTS", Owner::kHostPorts, Place::kBack},
    {"nat", "OUTPUT", "MK-SERVICES", Owner::kServices, Place::kFront},
    {"nat", "OUTPUT", "MK-HOSTPORTS", Owner::kHostPorts, Place::kBack},
    {"nat", "POSTROUTING", "MK-SOURCE", Owner::kPods, Place::kFront},
    {"nat", "POSTROUTING", "MK-POSTROUTING-PROXY", Owner::kServices, Place::kFront},
    {"nat", "POSTROUTING", "MK-POSTROUTING", Owner::kPods, Place::kBack},
    {"nat", "POSTROUTING", "MK-HOSTPORTS-MASQ", Owner::kHostPorts, Place::kBack},
    {"filter", "INPUT", "MK-LOOPBACK-PROXY", Owner::kServices, Place::kFront},
    {"filter", "INPUT", "MK-EXTERNAL", Owner::kServices, Place::kFront, kNew},
    {"filter", "INPUT", "MK-INPUT", Owner::kPods, Place::kFront},
    {"filter", "FORWARD", "MK-EXTERNAL", Owner::kServices, Place::kFront, kNew},
    {"filter", "FORWARD", "MK-SERVICES", Owner::kServices, Place::kFront, kNew},
    {"filter", "FORWARD", "MK-FORWARD-PROXY", Owner::kServices, Place::kFront},
    {"filter", "FORWARD", "MK-FORWARD", Owner::kPods, Place::kFront},
    {"filter", "FORWARD", "MK-ADMITTED", Owner::kPods, Place::kBeforeDefault},
    {"filter", "OUTPUT", "MK-EXTERNAL", Owner::kServices, Place::kFront, kNew},
    {"filter", "OUTPUT", "MK-SERVICES", Owner::kServices, Place::kFront, kNew},
    {"filter", "OUTPUT", "MK-GATE", Owner::kGate, Place::kFront},
    {"security", "INPUT", "MK-GATE", Owner::kGate, Place::kBack, kNew},
};

using LinesByTable = std::map<std::string_view, std::string>;

std::string restore_input(const LinesByTable& tables) {
  std::string out;
  for (const auto& [table, lines] : tables) out += fmt::format("*{}\n{}COMMIT\n", table, lines);
  return out;
}

// ufw logs all that reaches the first of its last chains as blocked. A chain that ends by denying everything
// is the default only as the last rule; elsewhere it may be a list of exceptions, as DOCKER-USER often is.
std::vector<SavedRule>::iterator find_default(std::vector<SavedRule>& chain, std::string_view saved) {
  const auto found = std::ranges::find_if(chain, [](const SavedRule& rule) {
    return rule.denies_all() || rule.target.ends_with("-after-logging-forward");
  });
  const auto last = std::find_if(chain.rbegin(), chain.rend(),
                                 [](const SavedRule& rule) { return !rule.target.starts_with("MK-"); });
  const bool is_default = found == chain.end() && last != chain.rend() && last->is_unconditional() &&
                          last->target != "DOCKER-USER" && chains_that_deny_all(saved).contains(last->target);
  return is_default ? std::next(last).base() : found;
}

// The jump moves only past rules that deny, because other programs also keep rules at the end.
std::string put_before_default(const Jump& jump, std::vector<SavedRule>& chain, std::string_view saved) {
  const auto is_jump = [&jump](const SavedRule& rule) { return jump.is(rule); };
  const auto may_deny = [](const SavedRule& rule) {
    return rule.target == "DROP" || rule.target == "REJECT" || rule.target.starts_with("ufw");
  };
  const auto present = std::ranges::find_if(chain, is_jump), end = find_default(chain, saved);
  if (present < end && std::none_of(present, end, may_deny)) return "";
  std::string out;
  for (auto count = std::erase_if(chain, is_jump); count > 0; --count)
    out += fmt::format("-D {} {}\n", jump.from, jump.text());
  return out +
         fmt::format("-I {} {} {}\n", jump.from, find_default(chain, saved) - chain.begin() + 1, jump.text());
}

// `chain` has the rules of the jump's chain, and is changed as the returned lines change the kernel's.
std::string add_jump(const Jump& jump, std::vector<SavedRule>& chain, std::string_view saved) {
  if (jump.place == Place::kBeforeDefault) return put_before_default(jump, chain, saved);
  std::string out;
  // Release 68344e7 appended these jumps, without a comment.
  const auto is_misplaced = [&jump](const SavedRule& rule) {
    return jump.place == Place::kFront && jump.is(rule) && rule.text.starts_with("-j ");
  };
  for (auto count = std::erase_if(chain, is_misplaced); count > 0; --count)
    out += fmt::format("-D {} -j {}\n", jump.from, jump.to);
  if (std::ranges::any_of(chain, [&jump](const SavedRule& rule) { return jump.is(rule); })) return out;
  if (jump.place == Place::kBack) return fmt::format("-A {} {}\n", jump.from, jump.text());
  const auto precedes = [&jump](const SavedRule& rule) {
    return std::any_of(&kJumps[0], &jump, [&rule](const Jump& earlier) { return earlier.is(rule); });
  };
  const auto place = std::find_if(chain.rbegin(), chain.rend(), precedes).base();
  out += fmt::format("-I {} {} {}\n", jump.from, place - chain.begin() + 1, jump.text());
  chain.insert(place, {jump.table, jump.from, "", jump.to});
  return out;
}

// After a flush, the translations may be restored before the edge.
std::string missing_hold(IpFamily family, std::string_view saved, Owner owner) {
  if ((owner != Owner::kServices && owner != Owner::kHostPorts) ||
      saved.find("\n-A MK-HOLD ") != std::string::npos)
    return "";
  return fmt::format("*nat\n:MK-HOLD - [0:0]\n-A MK-HOLD {}\nCOMMIT\n",
                     read_host_firewall(family, saved).has_input_chain()
                         ? "-m addrtype ! --src-type LOCAL -j ACCEPT"
                         : "-j RETURN");
}

}  // namespace

std::string jump_text(std::string_view table, std::string_view from, std::string_view to) {
  const auto* jump = std::ranges::find_if(kJumps, [&](const Jump& each) {
    return each.is({table, from, "", to});
  });
  return jump == std::end(kJumps) ? "" : jump->text();
}

std::string missing_jumps(std::string_view saved, Owner owner) {
  std::map<std::pair<std::string_view, std::string_view>, std::vector<SavedRule>> chains;
  for (const Jump& jump : kJumps) chains.try_emplace({jump.table, jump.from});
  for_each_rule(saved, [&chains](const SavedRule& rule) {
    if (const auto chain = chains.find({rule.table, rule.chain}); chain != chains.end())
      chain->second.push_back(rule);
  });
  LinesByTable out;
  for (const Jump& jump : kJumps) {
    if (jump.owner != owner || jump.from.empty()) continue;
    if (const std::string lines = add_jump(jump, chains[{jump.table, jump.from}], saved); !lines.empty())
      out[jump.table] += lines;
  }
  return restore_input(out);
}

std::string own_rules(std::string_view saved, Owner owner) {
  std::string out;
  for_each_rule(saved, [&](const SavedRule& rule) {
    const auto has = [&](const Jump& jump) {
      return jump.owner == owner && rule.table == jump.table &&
             (rule.chain == jump.to || (rule.target == jump.to && !jump.from.empty()));
    };
    if (std::ranges::any_of(kJumps, has)) out += fmt::format("{} {} {}\n", rule.table, rule.chain, rule.text);
  });
  return out;
}

Result<void> put_rules(IpFamily family, const std::string& chains, Owner owner) {
  // A jump's position is counted from the saved rules. The mutex keeps the other owners from invalidating it,
  // and the attempts cover other programs.
  static std::mutex mutex;
  const std::lock_guard lock(mutex);
  for (int attempt = 1;; ++attempt) {
    MK_ASSIGN(const std::string saved, save_rules(family));
    auto done =
        restore_rules(family, missing_hold(family, saved, owner) + chains + missing_jumps(saved, owner));
    if (done.ok() || attempt == kAttempts) return done;
  }
}

Result<void> remove_unused_hold(IpFamily family) {
  MK_ASSIGN(const std::string saved, save_rules(family));
  const auto has = [&saved](const char* text) { return saved.find(text) != std::string::npos; };
  if (!has("\n:MK-HOLD ") || has("\n:MK-EDGE ") || has(" -j MK-HOLD\n")) return ok();
  return restore_rules(family, "*nat\n:MK-HOLD - [0:0]\n-X MK-HOLD\nCOMMIT\n");
}

Result<void> remove_rules(IpFamily family, Owner owner) {
  MK_ASSIGN(const std::string saved, save_rules(family));
  std::set<std::pair<std::string_view, std::string_view>> targets;
  // A table that the saved rules lack may be one that the kernel lacks.
  for (const Jump& jump : kJumps)
    if (jump.owner == owner && saved.find(fmt::format("*{}\n", jump.table)) != std::string::npos)
      targets.emplace(jump.table, jump.to);
  LinesByTable out;
  // A declaration empties a chain, or creates it so that its removal succeeds.
  for (const auto& [table, chain] : targets) out[table] += fmt::format(":{} - [0:0]\n", chain);
  for_each_rule(saved, [&](const SavedRule& rule) {
    if (const auto target = targets.find({rule.table, rule.target}); target != targets.end())
      out[target->first] += fmt::format("-D {} {}\n", rule.chain, rule.text);
  });
  for (const auto& [table, chain] : targets) out[table] += fmt::format("-X {}\n", chain);
  return restore_rules(family, restore_input(out));
}

}  // namespace mk::firewall
