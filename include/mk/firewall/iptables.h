#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>

#include "mk/base/ip.h"
#include "mk/base/result.h"

// Runs the host's iptables programs. All functions that take a family block.
namespace mk::firewall {

// "iptables-restore", "ip6tables-save".
std::string iptables_program(IpFamily family, std::string_view task = "");

// The families that this host may have rules for.
std::vector<IpFamily> iptables_families();

struct IptablesFeatures {
  bool random_fully = true;  // MASQUERADE --random-fully exists
};
// kNotFound names the package to install.
Result<IptablesFeatures> find_iptables(IpFamily family);
// From the output of `iptables --version`. An unknown version has all features.
IptablesFeatures features_of_version(std::string_view version);

// These two write a rule into a chain that nothing leads to, and remove it.
bool has_rpfilter(IpFamily family);
bool has_connmark(IpFamily family);
bool has_gate(IpFamily family);  // connmark, the target TEE, and the table "security"

// The output of iptables-save, for one table or for all.
Result<std::string> save_rules(IpFamily family, std::string_view table = "");
// Runs `iptables-restore --noflush`, which is atomic for each table.
Result<void> restore_rules(IpFamily family, const std::string& text);

// One "-A" line of iptables-save.
struct SavedRule {
  std::string_view table, chain;
  std::string_view text;    // what follows the chain's name
  std::string_view target;  // the argument of -j or -g

  bool is_unconditional() const { return text.starts_with("-j ") || text.starts_with("-g "); }
  bool denies_all() const { return text == "-j DROP" || text.starts_with("-j REJECT"); }
};
void for_each_rule(std::string_view saved, const std::function<void(const SavedRule&)>& visit);
// The chains of the table filter that have a rule which denies every packet, such as one that logs and drops.
std::set<std::string_view> chains_that_deny_all(std::string_view saved);

}  // namespace mk::firewall
