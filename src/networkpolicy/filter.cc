#include "filter.h"

#include <netinet/in.h>

#include <algorithm>
#include <iterator>

#include "gateway_peers.h"
#include "mk/base/hash.h"
#include "mk/base/strings.h"
#include "mk/firewall/order.h"

namespace mk::networkpolicy {
namespace {

using netlink::FilterChanges;
using netlink::FilterRule;
using netlink::PacketField;

// Between a pod and itself, which no policy forbids: through a Service that it backs.
constexpr const char* kThemselves = "themselves";
constexpr const char* kHookChain[] = {"to-pods", "from-pods"};
constexpr const char* kChainOf[] = {"chain-to-pod", "chain-from-pod"};
constexpr const char* kWay[] = {"to", "from"};
constexpr PacketField kPodField[] = {PacketField::kDestination, PacketField::kSource};
constexpr PacketField kOtherField[] = {PacketField::kSource, PacketField::kDestination};

std::string short_hash(std::string_view text) {
  const std::uint64_t value = hash64(text, 0);
  return hex({reinterpret_cast<const char*>(&value), sizeof value});
}

// "policy-to/default/web"; the kernel takes 127 characters.
std::string chain_name(const char* kind, int direction, const api::Key& key) {
  constexpr std::size_t kMost = 100;
  const std::string name = key.str();
  return std::string(kind) + "-" + kWay[direction] + "/" + (name.size() > kMost ? short_hash(name) : name);
}

using Chains = std::map<std::string, std::string>;  // by the pod's address

void write_map(FilterChanges& out, const char* map, const Chains& before, const Chains& after) {
  const auto has = [](const Chains& chains, const auto& entry) {
    const auto at = chains.find(entry.first);
    return at != chains.end() && at->second == entry.second;
  };
  std::vector<std::string> gone;
  for (const auto& entry : before)
    if (!has(after, entry)) gone.push_back(entry.first);
  out.remove_elements(map, gone);
  for (const auto& entry : after)
    if (!has(before, entry)) out.add_element(map, entry.first, entry.second);
}

// Every address that has a chain, with itself.
void write_themselves(FilterChanges& out, const Chains (&before)[2], const Chains (&after)[2]) {
  const auto pairs = [](const Chains(&chains)[2]) {
    std::set<std::string> all;
    for (const auto& some : chains)
      for (const auto& [address, chain] : some) all.insert(address + address);
    return all;
  };
  const auto old = pairs(before), now = pairs(after);
  std::vector<std::string> gone, added;
  std::set_difference(old.begin(), old.end(), now.begin(), now.end(), std::back_inserter(gone));
  std::set_difference(now.begin(), now.end(), old.begin(), old.end(), std::back_inserter(added));
  out.remove_elements(kThemselves, gone);
  out.add_elements(kThemselves, added);
}

}  // namespace

FilterRule Filter::match_members(const Peer& peer, Role role, Direction direction, Sets& sets) const {
  constexpr const char* kSetOf[] = {"pods-", "gateway-sources-", "gateway-listeners-"};
  const std::string set = kSetOf[static_cast<int>(role)] + short_hash(peer.str());
  sets.try_emplace(set, Members{peer, {}, role});
  return FilterRule(family_).in_set({kOtherField[direction]}, set);
}

// Appends the alternative conditions under which a packet's other end is the peer.
void Filter::match_peer(const Peer& peer, Direction direction, Sets& sets,
                        std::vector<FilterRule>& out) const {
  if (!peer.pods && peer.range.family() != family_) return;
  if (direction == kIn && (!peer.pods || may_select_gateway(*peer.pods)))
    out.push_back(match_members(peer, Role::kGatewaySource, direction, sets));
  if (peer.pods) return out.push_back(match_members(peer, Role::kPod, direction, sets));
  const PacketField other = kOtherField[direction];
  FilterRule& block = out.emplace_back(family_).in_range(other, peer.range);
  for (const auto& except : peer.except) block.in_range(other, except, false);
  const IpAddress* redirected = of_family(local_.redirected, family_);
  if (direction == kIn || redirected == nullptr) return;
  const IpRange node{*redirected, words_of(family_).bits};
  block.in_range(other, node, false);
  if (peer.has_any(local_.addresses)) out.emplace_back(family_).in_range(other, node);
}

Filter::Rules Filter::make_rules(const std::vector<Rule>& rules, Direction direction, Sets& sets) const {
  std::vector<FilterRule> out;
  const auto add_port = [&](FilterRule& rule, const Port& port) {
    rule.protocol(port.protocol);
    if (port.name.empty()) {
      rule.destination_ports(port.first, port.last);
      return;
    }
    const std::string set = "ports-" + std::to_string(port.protocol) + "-" + port.name;
    sets.try_emplace(set, Members{std::nullopt, port});
    rule.in_set({PacketField::kDestination, PacketField::kDestinationPort}, set);
  };
  for (const auto& rule : rules) {
    std::vector<FilterRule> peers;
    if (rule.anybody) peers.emplace_back(family_);
    for (const auto& peer : rule.peers) {
      match_peer(peer, direction, sets, peers);
      if (direction == kIn || !peer.pods || !may_select_gateway(*peer.pods)) continue;
      for (const int port : gateway_ports(rule.ports))
        out.push_back(match_members(peer, Role::kGatewayListener, direction, sets)
                          .protocol(IPPROTO_TCP)
                          .destination_ports(port, port)
                          .accept());
    }
    for (const auto& peer : peers) {
      if (rule.ports.empty()) out.push_back(FilterRule(peer).accept());
      for (const auto& port : rule.ports) {
        FilterRule whole(peer);
        add_port(whole, port);
        out.push_back(std::move(whole.accept()));
      }
    }
  }
  return std::make_shared<const std::vector<FilterRule>>(std::move(out));
}

void Filter::put_policy(const api::Key& key, const Policy& policy) {
  Terms terms;
  terms.pods = policy.pods;
  if (policy.ingress) terms.rules[kIn] = make_rules(*policy.ingress, kIn, terms.sets);
  if (policy.egress) terms.rules[kOut] = make_rules(*policy.egress, kOut, terms.sets);
  policies_[key] = std::move(terms);
  each_pod_of(key.ns, [this](const api::Key& pod, Known& known) { select(pod, known); });
  plan_changed_ = true;
}

void Filter::remove_policy(const api::Key& key) {
  policies_.erase(key);
  each_pod_of(key.ns, [this](const api::Key& pod, Known& known) { select(pod, known); });
  plan_changed_ = true;
}

template <class F>
void Filter::each_pod_of(const std::string& ns, F work) {
  for (auto at = pods_.lower_bound(api::Key(ns, "")); at != pods_.end() && at->first.ns == ns; ++at)
    work(at->first, at->second);
}

// Which policies select this pod.
void Filter::select(const api::Key& key, Known& known) const {
  for (const int direction : {kIn, kOut}) known.policies[direction].clear();
  if (!known.pod.local || !known.pod.address) return;
  for (auto at = policies_.lower_bound(api::Key(key.ns, "")); at != policies_.end() && at->first.ns == key.ns;
       ++at) {
    if (!at->second.pods.matches(known.pod.labels)) continue;
    for (const int direction : {kIn, kOut})
      if (at->second.rules[direction]) known.policies[direction].push_back(at->first);
  }
}

void Filter::put_namespace(const std::string& name, api::JsonObject labels) {
  change_namespace(name, std::move(labels));
}
void Filter::remove_namespace(const std::string& name) {
  change_namespace(name, std::nullopt);
}

void Filter::change_namespace(const std::string& name, std::optional<api::JsonObject> labels) {
  each_pod_of(name, [this](const api::Key& key, const Known& known) { count(key, known.pod, false); });
  if (labels)
    namespaces_[name] = std::move(*labels);
  else
    namespaces_.erase(name);
  each_pod_of(name, [this](const api::Key& key, const Known& known) { count(key, known.pod, true); });
}

void Filter::put_pod(const api::Key& key, Pod pod) {
  if (const Pod* before = this->pod(key); before != nullptr && *before == pod) return;
  remove_pod(key);
  if (pod.address) {
    // Whoever had it before is gone, though its object may be there still.
    if (const auto before = owners_.find(*pod.address); before != owners_.end())
      remove_pod(api::Key(before->second));
    owners_[*pod.address] = key;
  }
  count(key, pod, true);
  Known& known = pods_[key];
  known.pod = std::move(pod);
  select(key, known);
  if (known.pod.local) local_pods_.insert(key);
  plan_changed_ |= known.pod.local;
}

void Filter::remove_pod(const api::Key& key) {
  const auto at = pods_.find(key);
  if (at == pods_.end()) return;
  const Pod& pod = at->second.pod;
  count(key, pod, false);
  if (pod.address) owners_.erase(*pod.address);
  plan_changed_ |= pod.local;
  local_pods_.erase(key);
  pods_.erase(at);
}

void Filter::put_gateways(const api::GatewayView& view, const std::string& own_node) {
  for (const api::Key& key : std::exchange(gateways_, {})) remove_pod(key);
  for (Pod& pod : gateway_pods(family_, view, own_node, local_)) {
    const api::Key key(api::kGatewayNamespace,
                       "gateway:" + std::to_string(gateways_.size()));  // no pod's name
    gateways_.insert(key);
    put_pod(key, std::move(pod));
  }
}

const Pod* Filter::pod(const api::Key& key) const {
  const auto at = pods_.find(key);
  return at == pods_.end() ? nullptr : &at->second.pod;
}

bool Filter::isolates(const api::Key& pod) const {
  const auto at = pods_.find(pod);
  return at != pods_.end() && (!at->second.policies[kIn].empty() || !at->second.policies[kOut].empty());
}

// The elements that a pod gives to a set.
std::vector<std::string> Filter::keys_of(const Members& members, const api::Key& key, const Pod& pod) const {
  std::vector<std::string> out;
  if (!pod.address || pod.role != members.role) return out;
  if (!members.peer) {
    for (const auto& port : pod.ports)
      if (port.name == members.port.name && port.protocol == members.port.protocol)
        out.push_back(netlink::filter_key(*pod.address, port.first));
    return out;
  }
  if (!members.peer->pods) {
    if (members.peer->has_any(pod.aliases)) out.push_back(netlink::filter_key(*pod.address));
    return out;
  }
  const PodSelector& selector = *members.peer->pods;
  if (selector.ns.empty()) {
    const auto ns = namespaces_.find(key.ns);
    if (ns == namespaces_.end() || !selector.namespaces.matches(ns->second)) return out;
  } else if (selector.ns != key.ns) {
    return out;
  }
  if (selector.pods.matches(pod.labels)) out.push_back(netlink::filter_key(*pod.address));
  return out;
}

// A change and its opposite are none.
void Filter::count(const api::Key& key, const Pod& pod, bool present) {
  for (const auto& [name, members] : written_.sets) {
    for (auto& element : keys_of(members, key, pod)) {
      auto& changed = changed_[name];
      const auto [at, added] = changed.try_emplace(std::move(element), present);
      if (!added && at->second != present) changed.erase(at);
    }
  }
}

Filter::Plan Filter::make_plan() const {
  Plan out;
  for (const auto& key : local_pods_) {
    const Known& known = pods_.at(key);
    for (const int direction : {kIn, kOut}) {
      if (known.policies[direction].empty()) continue;
      std::vector<FilterRule> rules;
      for (const auto& name : known.policies[direction]) {
        const Terms& terms = policies_.at(name);
        const std::string chain = chain_name("policy", direction, name);
        out.chains[chain] = terms.rules[direction];
        out.sets.insert(terms.sets.begin(), terms.sets.end());
        rules.push_back(std::move(FilterRule(family_).jump(chain)));
      }
      rules.push_back(std::move(FilterRule(family_).drop()));
      const std::string chain = chain_name("pod", direction, key);
      out.chains[chain] = std::make_shared<const std::vector<FilterRule>>(std::move(rules));
      out.chain_of[direction][netlink::filter_key(*known.pod.address)] = chain;
    }
  }
  return out;
}

void Filter::add_sets(FilterChanges& out, const Plan& after) const {
  for (const auto& [name, members] : after.sets) {
    if (written_.sets.contains(name)) continue;
    std::vector<PacketField> fields{PacketField::kDestination};
    if (!members.peer) fields.push_back(PacketField::kDestinationPort);
    out.add_set(name, fields);
    std::vector<std::string> all;
    for (const auto& [key, known] : pods_)
      for (auto& element : keys_of(members, key, known.pod)) all.push_back(std::move(element));
    out.add_elements(name, all);
  }
}

void Filter::write_changes(FilterChanges& out) {
  for (const auto& [set, elements] : std::exchange(changed_, {})) {
    std::vector<std::string> added, removed;
    for (const auto& [element, present] : elements) (present ? added : removed).push_back(element);
    out.remove_elements(set, removed);
    out.add_elements(set, added);
  }
  if (!std::exchange(plan_changed_, false)) return;
  Plan after = make_plan();
  add_sets(out, after);
  write_chains(out, written_, after);
  for (const auto& [name, members] : written_.sets)
    if (!after.sets.contains(name)) out.remove_set(name);
  written_ = std::move(after);
}

void Filter::write_chains(FilterChanges& out, const Plan& before, const Plan& after) {
  for (const auto& [name, rules] : after.chains)
    if (!before.chains.contains(name)) out.add_chain(name);
  for (const auto& [name, rules] : after.chains) {
    if (const auto old = before.chains.find(name); old != before.chains.end()) {
      if (old->second == rules || *old->second == *rules) continue;
      out.clear_chain(name);
    }
    for (const auto& rule : *rules) out.add_rule(name, rule);
  }
  for (const int direction : {kIn, kOut})
    write_map(out, kChainOf[direction], before.chain_of[direction], after.chain_of[direction]);
  write_themselves(out, before.chain_of, after.chain_of);
  for (const auto& [name, rules] : before.chains)
    if (!after.chains.contains(name)) out.clear_chain(name);
  for (const auto& [name, rules] : before.chains)
    if (!after.chains.contains(name)) out.remove_chain(name);
}

// Egress policies also cover the pod's own node, except for DNS and IPv6's neighbour discovery.
void Filter::write_node_chain(FilterChanges& out) const {
  constexpr const char* kChain = "from-pods-to-node";
  out.add_hook_chain(kChain, "filter", netlink::FilterHook::kInput, firewall::kEgressPolicyPriority);
  out.add_rule(kChain, FilterRule(family_).established().accept());
  if (family_ == IpFamily::kV6) out.add_rule(kChain, FilterRule(family_).protocol(IPPROTO_ICMPV6).accept());
  for (const int protocol : {IPPROTO_UDP, IPPROTO_TCP})
    out.add_rule(
        kChain,
        FilterRule(family_).protocol(protocol).destination_ports(local_.dns_port, local_.dns_port).accept());
  out.add_rule(kChain, FilterRule(family_).jump_by(kPodField[kOut], kChainOf[kOut]));
}

void Filter::write_everything(FilterChanges& out) {
  out.replace_table();
  out.add_set(kThemselves, {PacketField::kSource, PacketField::kDestination});
  for (const int direction : {kIn, kOut}) {
    out.add_map(kChainOf[direction], kPodField[direction]);
    out.add_forward_chain(kHookChain[direction], direction == kOut ? firewall::kEgressPolicyPriority
                                                                   : firewall::kIngressPolicyPriority);
    out.add_rule(kHookChain[direction], FilterRule(family_).established().accept());
    out.add_rule(
        kHookChain[direction],
        FilterRule(family_).in_set({PacketField::kSource, PacketField::kDestination}, kThemselves).accept());
    out.add_rule(kHookChain[direction],
                 FilterRule(family_).jump_by(kPodField[direction], kChainOf[direction]));
  }
  write_node_chain(out);
  written_ = Plan();
  changed_.clear();
  plan_changed_ = true;
  write_changes(out);
}

}  // namespace mk::networkpolicy
