#include "rule_book.h"

#include <algorithm>

#include "mk/base/strings.h"
#include "mk/firewall/iptables.h"
#include "mk/firewall/order.h"

namespace mk::proxy {

namespace {

constexpr Table kTables[] = {Table::kNat, Table::kFilter};

void append(std::string& out, std::initializer_list<std::string_view> parts) {
  for (auto part : parts) out += part;
  out += '\n';
}

// A Service's lines in a shared chain.
const Rules& lines_of(const ServiceRules& rules, const Chain& chain) {
  static const Rules kNone;
  const auto found = rules.shared.find(chain);
  return found == rules.shared.end() ? kNone : found->second;
}

}  // namespace

Present read_present(std::string_view saved) {
  Present out;
  std::string_view section;
  for (const auto line : split(saved, '\n')) {
    if (line.starts_with('*')) section = line.substr(1);
    if (!line.starts_with(':')) continue;
    const std::string name(line.substr(1, line.find(' ') - 1));
    for (const Table table : kTables)
      if (section == table_name(table) && is_ours(table, name)) out.chains.insert(Chain{table, name});
  }
  firewall::for_each_rule(saved, [&out](const firewall::SavedRule& rule) {
    const std::string from(rule.chain);
    for (const Table table : kTables)
      if (rule.table == table_name(table) && !is_ours(table, from) &&
          is_ours(table, std::string(rule.target)))
        out.jumps.push_back(Jump{table, from, std::string(rule.text)});
  });
  out.lacks_jumps = !firewall::missing_jumps(saved, firewall::Owner::kServices).empty();
  return out;
}

void RuleBook::set(const std::string& key, ServiceRules rules) {
  ServiceRules& old = services_[key];
  for (const auto& [chain, lines] : old.shared)
    if (lines_of(rules, chain) != lines) update_bucket(chain, key, rules.shared.contains(chain));
  for (const auto& [chain, lines] : rules.shared)
    if (!old.shared.contains(chain)) update_bucket(chain, key, true);
  for (const auto& [chain, lines] : old.own) {
    if (rules.own.contains(chain)) continue;
    changed_.erase(chain);
    gone_.insert(chain);
    owners_.erase(chain);
  }
  for (const auto& [chain, lines] : rules.own) {
    const auto before = old.own.find(chain);
    if (before != old.own.end() && before->second == lines) continue;
    gone_.erase(chain);
    changed_.insert(chain);
    owners_[chain] = key;
  }
  if (rules.own.empty() && rules.shared.empty())
    services_.erase(key);
  else
    old = std::move(rules);
}

std::string RuleBook::changes() {
  std::string out;
  for (Table table : kTables) write(out, table, changed_, gone_);
  changed_.clear();
  gone_.clear();
  return out;
}

std::string RuleBook::everything(const Present& present) {
  std::set<Chain> all, stale = present.chains;
  for (const auto& fixed : fixed_chains(facts_)) all.insert(fixed.chain);
  for (const auto& [chain, owner] : owners_) all.insert(chain);
  for (const auto& [chain, bucket] : buckets_) all.insert(chain);
  for (const auto& chain : all) stale.erase(chain);
  std::string out;
  for (Table table : kTables) write(out, table, all, stale);
  changed_.clear();
  gone_.clear();
  return out;
}

void RuleBook::update_bucket(const Chain& shared, const std::string& key, bool has_lines) {
  if (key.empty()) {
    changed_.insert(shared);
    return;
  }
  const Chain chain = bucket_of(shared, key);
  const auto [bucket, is_new] = buckets_.try_emplace(chain, Bucket{shared, {}});
  auto& services = bucket->second.services;
  services.erase(key);
  if (has_lines) services.insert(key);
  const bool is_empty = services.empty();
  (is_empty ? changed_ : gone_).erase(chain);
  (is_empty ? gone_ : changed_).insert(chain);
  if (is_new || is_empty) changed_.insert(shared);
  if (is_empty) buckets_.erase(bucket);
}

void RuleBook::write(std::string& out, Table table, const std::set<Chain>& changed,
                     const std::set<Chain>& gone) const {
  std::string declared, rules, removed;
  for (const auto& chain : changed) {
    if (chain.table != table) continue;
    append(declared, {":", chain.name, " - [0:0]"});
    write_rules(rules, chain);
  }
  for (const auto& chain : gone) {
    if (chain.table != table) continue;
    append(declared, {":", chain.name, " - [0:0]"});
    append(removed, {"-X ", chain.name});
  }
  if (declared.empty()) return;
  append(out, {"*", table_name(table)});
  out += declared + rules + removed;
  append(out, {"COMMIT"});
}

void RuleBook::write_rules(std::string& out, const Chain& chain) const {
  const auto add = [&](const Rules& rules) {
    for (const auto& rule : rules) append(out, {"-A ", chain.name, " ", rule});
  };
  if (const auto owner = owners_.find(chain); owner != owners_.end())
    return add(services_.at(owner->second).own.at(chain));
  if (const auto bucket = buckets_.find(chain); bucket != buckets_.end()) {
    for (const auto& key : bucket->second.services) add(lines_of(services_.at(key), bucket->second.shared));
    return;
  }
  const auto fixed_list = fixed_chains(facts_);
  const auto fixed = std::find_if(fixed_list.begin(), fixed_list.end(),
                                  [&](const FixedChain& f) { return f.chain == chain; });
  if (fixed != fixed_list.end()) add(fixed->before);
  if (const auto first = services_.find(""); first != services_.end()) add(lines_of(first->second, chain));
  for (const auto& [part, bucket] : buckets_)
    if (bucket.shared == chain) add({"-j " + part.name});
  if (fixed != fixed_list.end()) add(fixed->after);
}

std::string remove_all(const Present& present) {
  std::string out;
  for (Table table : kTables) {
    std::string declared, removed;
    for (const auto& chain : present.chains) {
      if (chain.table != table) continue;
      append(declared, {":", chain.name, " - [0:0]"});
      append(removed, {"-X ", chain.name});
    }
    std::string cut;
    for (const auto& jump : present.jumps)
      if (jump.table == table) append(cut, {"-D ", jump.from, " ", jump.rule});
    if (declared.empty() && cut.empty()) continue;
    append(out, {"*", table_name(table)});
    out += declared + cut + removed;
    append(out, {"COMMIT"});
  }
  return out;
}

}  // namespace mk::proxy
