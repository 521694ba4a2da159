#pragma once

#include <map>
#include <set>
#include <string>

#include "rules.h"

namespace mk::proxy {

// What a kernel holds of ours.
struct Present {
  std::set<Chain> chains;   // of ours
  std::vector<Jump> jumps;  // rules in other chains that lead to ours, as the kernel prints them
  bool lacks_jumps = false;
};
Present read_present(std::string_view saved);  // from the output of iptables-save

// All rules wanted, and which of them the kernel does not have yet. Its texts are input for
// `iptables-restore --noflush`: a chain that is declared is emptied first, others are left alone. A shared
// chain jumps to up to 32 buckets, which are written whole: to insert or delete one line, iptables would
// read and decode the entire chain. Only the lines of the key "" are in the shared chain itself, in front.
class RuleBook {
 public:
  explicit RuleBook(Facts facts) : facts_(std::move(facts)) {}

  void set(const std::string& key, ServiceRules rules);  // empty rules: forget it
  void set_facts(Facts facts) { facts_ = std::move(facts); }
  const Facts& facts() const { return facts_; }

  // The chains changed since the last text; "" when there are none.
  std::string changes();
  // Everything, whatever was there: also removes our chains that are no longer wanted.
  std::string everything(const Present& present);

 private:
  void write(std::string& out, Table table, const std::set<Chain>& changed,
             const std::set<Chain>& gone) const;
  void write_rules(std::string& out, const Chain& chain) const;
  void update_bucket(const Chain& shared, const std::string& key, bool has_lines);

  Facts facts_;
  std::map<std::string, ServiceRules>
      services_;  // the key "" comes first, and so do its lines in shared chains
  std::map<Chain, std::string> owners_;
  struct Bucket {
    Chain shared;
    std::set<std::string> services;
  };
  std::map<Chain, Bucket> buckets_;  // none is empty
  std::set<Chain> changed_, gone_;
};

// Removes every jump and chain found; "" when there is none.
std::string remove_all(const Present& present);

}  // namespace mk::proxy
