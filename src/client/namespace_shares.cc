#include "mk/client/namespace_shares.h"

#include <fmt/format.h>

#include "mk/api/any_object.h"
#include "mk/base/finding_reasons.h"

namespace mk::client {

NamespaceShares::NamespaceShares(std::string resource, std::string what, std::size_t share)
    : resource_(std::move(resource)), what_(std::move(what)), share_(share) {}

void NamespaceShares::Account::remove(const std::string& name) {
  const auto known = created.extract(name);
  if (known.empty()) return;
  const Age age(known.mapped(), name);
  if (const auto entry = fitting.extract(age); !entry.empty()) used -= entry.mapped();
  beyond.erase(age);
}

std::vector<api::Key> NamespaceShares::put(const api::Object& object, std::size_t cost) {
  const api::Key key = object.key();
  if (cost == 0) return erase(key);
  Account& account = accounts_[key.ns];
  account.remove(key.name);
  Age age(api::metadata_of(object).creation_timestamp(), key.name);
  account.created.emplace(key.name, age.first);
  const bool is_beyond = !account.beyond.empty() && account.beyond.begin()->first < age;
  (is_beyond ? account.beyond : account.fitting).emplace(std::move(age), cost);
  if (!is_beyond) account.used += cost;
  return settle(key);
}

std::vector<api::Key> NamespaceShares::erase(const api::Key& key) {
  const auto found = accounts_.find(key.ns);
  if (found == accounts_.end()) return {};
  found->second.remove(key.name);
  return settle(key);
}

// Moves the border between the two maps, so the work grows only with the objects that cross it.
std::vector<api::Key> NamespaceShares::settle(const api::Key& changed) {
  Account& account = accounts_.at(changed.ns);
  std::vector<api::Key> out;
  while (account.used > share_) {
    auto newest = account.fitting.extract(std::prev(account.fitting.end()));
    account.used -= newest.mapped();
    out.emplace_back(changed.ns, newest.key().second);
    account.beyond.insert(std::move(newest));
  }
  while (!account.beyond.empty() && account.used + account.beyond.begin()->second <= share_) {
    auto oldest = account.beyond.extract(account.beyond.begin());
    account.used += oldest.mapped();
    out.emplace_back(changed.ns, oldest.key().second);
    account.fitting.insert(std::move(oldest));
  }
  std::erase(out, changed);
  if (account.beyond.empty()) {
    problems_.resolve(changed.ns);
  } else {
    problems_.report(changed.ns,
                     {"namespace " + changed.ns, "LimitExceeded",
                      fmt::format("it has used its share of {}, which leaves out its {} from {} on", what_,
                                  resource_, account.beyond.begin()->first.second),
                      Advice::next_step(AdviceStep::on_cluster(
                                            "mk kubectl get {} -n {} --sort-by=.metadata.creationTimestamp",
                                            {resource_, changed.ns}),
                                        "then delete or shrink some")});
  }
  if (account.created.empty()) accounts_.erase(changed.ns);
  return out;
}

bool NamespaceShares::fits(const api::Key& key) const {
  const auto account = accounts_.find(key.ns);
  if (account == accounts_.end() || account->second.beyond.empty()) return true;
  const auto known = account->second.created.find(key.name);
  return known == account->second.created.end() ||
         !account->second.beyond.contains({known->second, key.name});
}

std::string NamespaceShares::refusal() const {
  return fmt::format("the older {} of its namespace have used its share of {}", resource_, what_);
}

}  // namespace mk::client
