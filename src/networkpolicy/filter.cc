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

Filter::Filter(IpFamily family, LocalServers local) : family_(family), local_(std::move(local)) {
  own_gateway_.labels = policyrules::gateway_labels(local_.gateway_labels);
  put_gateways({}, "");
}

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
  if (direction == kIn && (!peer.pods || may_select_gateway(*peer.pods, local_)))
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

// One rule for each port, which accepts what `peer` matches there.
std::vector<FilterRule> Filter::match_ports(const FilterRule& peer, const std::vector<Port>& ports,
                                            Sets& sets) const {
  std::vector<FilterRule> out;
  if (ports.empty()) out.push_back(FilterRule(peer).accept());
  for (const Port& port : ports) {
    FilterRule& rule = out.emplace_back(peer).protocol(port.protocol);
    if (port.name.empty()) {
      rule.destination_ports(port.first, port.last);
    } else {
      const std::string set = "ports-" + std::to_string(port.protocol) + "-" + port.name;
      sets.try_emplace(set, Members{std::nullopt, port});
      rule.in_set({PacketField::kDestination, PacketField::kDestinationPort}, set);
    }
    rule.accept();
  }
  return out;
}

// Several peers jump to one chain of their ports, so that the rules are the sum of both and not the product.
Filter::RuleChains Filter::make_chains(const api::Key& key, const std::vector<Rule>& rules,
                                       Direction direction, Sets& sets) const {
  RuleChains out;
  const std::string own = chain_name("policy", direction, key);
  std::vector<FilterRule> accepted;
  for (const auto& rule : rules) {
    std::vector<FilterRule> peers;
    if (rule.anybody)
      peers.emplace_back(family_);
    else if (direction == kIn && rule.admits(own_gateway_))
      peers.emplace_back(family_).of_group(api::kGatewayGroup);
    const std::vector<int> of_gateway =
        direction == kOut ? gateway_ports(rule.ports, local_) : std::vector<int>();
    for (const auto& peer : rule.peers) {
      match_peer(peer, direction, sets, peers);
      if (!peer.pods || !may_select_gateway(*peer.pods, local_)) continue;
      for (const int port : of_gateway)
        accepted.push_back(match_members(peer, Role::kGatewayListener, direction, sets)
                               .protocol(IPPROTO_TCP)
                               .destination_ports(port, port)
                               .accept());
    }
    if (peers.size() > 1 && rule.ports.size() > 1) {
      const std::string ports = own + "/" + std::to_string(out.size());
      out[ports] =
          std::make_shared<const std::vector<FilterRule>>(match_ports(FilterRule(family_), rule.ports, sets));
      for (auto& peer : peers) accepted.push_back(std::move(peer.jump(ports)));
      continue;
    }
    for (const auto& peer : peers)
      std::ranges::move(match_ports(peer, rule.ports, sets), std::back_inserter(accepted));
  }
  if (!accepted.empty()) out[own] = std::make_shared<const std::vector<FilterRule>>(std::move(accepted));
  return out;
}

void Filter::put_policy(const api::Key& key, const Policy& policy) {
  Terms terms;
  terms.policy = policy;
  for (const Direction direction : {kIn, kOut}) {
    const auto& rules = direction == kIn ? policy.ingress : policy.egress;
    terms.isolates[direction] = rules.has_value();
    if (rules) terms.chains[direction] = make_chains(key, *rules, direction, terms.sets);
  }
  policies_[key] = std::move(terms);
  plan_changed_ = true;
}

void Filter::set_own_gateway(policyrules::GatewayPeer gateway) {
  if (gateway == own_gateway_) return;
  own_gateway_ = std::move(gateway);
  for (const auto& [key, terms] : policies_) put_policy(key, Policy(terms.policy));
}

void Filter::remove_policy(const api::Key& key) {
  policies_.erase(key);
  plan_changed_ = true;
}

// Calls `visit` with the key and the terms of each policy that selects the pod.
template <class Visit>
void Filter::each_policy_of(const api::Key& key, const Pod& pod, Visit visit) const {
  if (!pod.local || !holds_address(key, pod)) return;
  for (auto at = policies_.lower_bound(api::Key(key.ns, "")); at != policies_.end() && at->first.ns == key.ns;
       ++at)
    if (at->second.policy.pods.matches(pod.labels)) visit(at->first, at->second);
}

void Filter::put_namespace(const std::string& name, api::JsonObject labels) {
  change_namespace(name, std::move(labels));
}
void Filter::remove_namespace(const std::string& name) {
  change_namespace(name, std::nullopt);
}

void Filter::change_namespace(const std::string& name, std::optional<api::JsonObject> labels) {
  const auto count_all = [&](bool present) {
    for (auto at = pods_.lower_bound(api::Key(name, "")); at != pods_.end() && at->first.ns == name; ++at)
      if (holds_address(at->first, at->second)) count(at->first, at->second, present);
  };
  if (name == api::kGatewayNamespace)
    set_own_gateway({labels.value_or(api::JsonObject()), own_gateway_.labels, own_gateway_.addresses});
  count_all(false);
  if (labels)
    namespaces_[name] = std::move(*labels);
  else
    namespaces_.erase(name);
  count_all(true);
}

bool Filter::holds_address(const api::Key& key, const Pod& pod) const {
  return pod.address && claims_.at(*pod.address).holder == key;
}

// This node knows its own pods. Of another node's pod it has only that node's word, which is good for the
// range that the servers have assigned to the node. CNI plugins may use other ranges.
int Filter::credibility(const Pod& pod) const {
  if (pod.local) return pod.has_sandbox ? 3 : 2;
  const auto ranges = pod_ranges_.find(pod.node);
  const auto has_it = [&pod](const IpRange& range) { return range.contains(*pod.address); };
  return pod.role != Role::kPod ||
         (ranges != pod_ranges_.end() && std::ranges::any_of(ranges->second, has_it));
}

void Filter::set_holder(Claims& claims, std::optional<api::Key> holder) {
  if (claims.holder == holder) return;
  for (const bool present : {false, true}) {
    const std::optional<api::Key>& key = present ? holder : claims.holder;
    if (!key) continue;
    const Pod& pod = pods_.at(*key);
    count(*key, pod, present);
    plan_changed_ |= pod.local;
  }
  claims.holder = std::move(holder);
}

// Among equally credible pods the last one has the address, because a node reuses those of ended pods.
void Filter::elect_holder(Claims& claims) {
  const auto credibility_of = [this](const api::Key& key) { return credibility(pods_.at(key)); };
  set_holder(claims, *std::ranges::max_element(claims.pods.rbegin(), claims.pods.rend(), {}, credibility_of));
}

void Filter::put_node(const std::string& name, std::vector<IpRange> pod_ranges) {
  if (pod_ranges.empty()) {
    pod_ranges_.erase(name);
  } else {
    pod_ranges_[name] = std::move(pod_ranges);
  }
  for (const IpAddress& address : contested_) elect_holder(claims_.at(address));
}

void Filter::put_pod(const api::Key& key, Pod pod) {
  const Pod* before = this->pod(key);
  if (before != nullptr && *before == pod) return;
  const bool keeps_claim = before != nullptr && before->uid == pod.uid && before->address == pod.address;
  if (!keeps_claim) remove_pod(key);
  if (pod.local) local_pods_.insert(key);
  if (!pod.address) {
    pods_[key] = std::move(pod);
    return;
  }
  Claims& claims = claims_[*pod.address];
  if (claims.holder == key) set_holder(claims, std::nullopt);
  if (!keeps_claim) claims.pods.push_back(key);
  if (claims.pods.size() > 1) contested_.insert(*pod.address);
  pods_[key] = std::move(pod);
  elect_holder(claims);
}

void Filter::remove_pod(const api::Key& key) {
  const auto at = pods_.find(key);
  if (at == pods_.end()) return;
  if (const auto address = at->second.address) {
    Claims& claims = claims_.at(*address);
    std::erase(claims.pods, key);
    if (claims.pods.size() <= 1) contested_.erase(*address);
    if (claims.pods.empty()) {
      set_holder(claims, std::nullopt);
      claims_.erase(*address);
    } else {
      elect_holder(claims);
    }
  }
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
  std::vector<IpAddress> own = local_.addresses;
  for (const auto& each : view.endpoints)
    if (each.node == own_node && each.address.family() == family_) own = policyrules::gateway_addresses(each);
  std::erase_if(own, [this](const IpAddress& address) { return address.family() != family_; });
  set_own_gateway({own_gateway_.namespace_labels, own_gateway_.labels, std::move(own)});
}

const Pod* Filter::pod(const api::Key& key) const {
  const auto at = pods_.find(key);
  return at == pods_.end() ? nullptr : &at->second;
}

bool Filter::isolates(const api::Key& key) const {
  bool out = false;
  if (const Pod* known = pod(key))
    each_policy_of(key, *known, [&out](const api::Key&, const Terms& terms) {
      out |= terms.isolates[kIn] || terms.isolates[kOut];
    });
  return out;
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
  const auto ns = namespaces_.find(key.ns);
  if (members.peer->pods->matches(key.ns, ns == namespaces_.end() ? nullptr : &ns->second, pod.labels))
    out.push_back(netlink::filter_key(*pod.address));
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
    const Pod& pod = pods_.at(key);
    std::optional<std::vector<FilterRule>> rules[2];
    each_policy_of(key, pod, [&](const api::Key& name, const Terms& terms) {
      for (const int direction : {kIn, kOut}) {
        if (terms.isolates[direction] && !rules[direction]) rules[direction].emplace();
        if (terms.chains[direction].empty()) continue;
        const std::string chain = chain_name("policy", direction, name);
        rules[direction]->push_back(std::move(FilterRule(family_).jump(chain)));
        if (out.chains.contains(chain)) continue;
        out.chains.insert(terms.chains[direction].begin(), terms.chains[direction].end());
        out.sets.insert(terms.sets.begin(), terms.sets.end());
      }
    });
    for (const int direction : {kIn, kOut}) {
      if (!rules[direction]) continue;
      rules[direction]->push_back(std::move(FilterRule(family_).drop()));
      const std::string chain = chain_name("pod", direction, key);
      out.chains[chain] = std::make_shared<const std::vector<FilterRule>>(std::move(*rules[direction]));
      out.chain_of[direction][netlink::filter_key(*pod.address)] = chain;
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
    for (const auto& [key, pod] : pods_)
      for (auto& element : keys_of(members, key, pod))
        if (holds_address(key, pod)) all.push_back(std::move(element));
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
void Filter::write_node_chains(FilterChanges& out) const {
  constexpr const char* kChain = "from-pods-to-node";
  out.add_hook_chain(kChain, "filter", netlink::FilterHook::kInput, firewall::kEgressPolicyPriority);
  out.add_rule(kChain, FilterRule(family_).established().accept());
  if (family_ == IpFamily::kV6) out.add_rule(kChain, FilterRule(family_).protocol(IPPROTO_ICMPV6).accept());
  for (const int protocol : {IPPROTO_UDP, IPPROTO_TCP})
    out.add_rule(
        kChain,
        FilterRule(family_).protocol(protocol).destination_ports(local_.dns_port, local_.dns_port).accept());
  out.add_rule(kChain, FilterRule(family_).jump_by(kPodField[kOut], kChainOf[kOut]));

  constexpr const char* kFromGateway = "from-gateway-to-pods";
  out.add_hook_chain(kFromGateway, "filter", netlink::FilterHook::kOutput, firewall::kIngressPolicyPriority);
  out.add_rule(kFromGateway, FilterRule(family_).established().accept());
  out.add_rule(kFromGateway,
               FilterRule(family_).of_group(api::kGatewayGroup).jump_by(kPodField[kIn], kChainOf[kIn]));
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
  write_node_chains(out);
  written_ = Plan();
  changed_.clear();
  plan_changed_ = true;
  write_changes(out);
}

}  // namespace mk::networkpolicy
