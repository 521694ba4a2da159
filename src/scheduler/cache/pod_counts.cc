#include "cache/pod_counts.h"

#include <algorithm>
#include <utility>

namespace mk::scheduler {
namespace {
// After this many new results, those that were not used meanwhile are evicted. A result with
// a long query counts as several.
constexpr std::size_t kCounterBytes = 512, kTopologyBytes = 16 << 10;
constexpr std::size_t kNewCountersMax = 2048, kNewTopologiesMax = 64;
}  // namespace

void PodCounts::add_node(const NodeInfo& node) {
  for (auto& [id, cached] : topologies_) cached.topology->add(node);
  for (const auto& pod : node.pods) adjust(*pod, node, 1);
}

void PodCounts::remove_node(const NodeInfo& node) {
  for (const auto& pod : node.pods) adjust(*pod, node, -1);
  for (auto& [id, cached] : topologies_) cached.topology->remove(node);
}

void PodCounts::add_pod(const PodInfo& pod, const NodeInfo& node) {
  const PodTraits& traits = *pod.traits;
  Group& group = groups_[&traits];
  if (group.pods.empty()) {
    group_index_.add_pod(group, traits);
    for (const auto& term : traits.required_anti) add_term(group, term, true, 0);
    for (const auto& term : traits.required_affinity) add_term(group, term, false, 1);
    for (const auto& term : traits.preferred_affinity) add_term(group, term, false, term.weight);
    for (const auto& term : traits.preferred_anti) add_term(group, term, false, -term.weight);
  }
  group.pods.emplace(&pod, &node);
  adjust(pod, node, 1);
}

void PodCounts::remove_pod(const PodInfo& pod, const NodeInfo& node) {
  adjust(pod, node, -1);
  Group& group = groups_.at(pod.traits.get());
  group.pods.erase(&pod);
  if (!group.pods.empty()) return;
  for (const auto term : group.terms) {
    if (--term->second.groups > 0) continue;
    term_index_.remove(term->second);
    terms_.erase(term);
  }
  group_index_.remove(group);
  groups_.erase(pod.traits.get());
}

void PodCounts::add_term(Group& group, const PodAffinityTerm& term, bool forbids, std::int64_t weight) {
  const std::string id = term.id() + term.topology_key + '\n' + (forbids ? "" : std::to_string(weight));
  group.terms.push_back(terms_.try_emplace(id).first);
  Term& kept = group.terms.back()->second;
  if (kept.groups++ > 0) return;
  kept.selector = static_cast<const PodSelector&>(term);
  kept.forbids = forbids;
  kept.weight = weight;
  kept.pods = std::make_shared<DomainCounts>(topology(term.topology_key, {}));
  term_index_.add_selector(kept, term);
}

void PodCounts::adjust(const PodInfo& pod, const NodeInfo& node, int sign) {
  for (const auto term : groups_.at(pod.traits.get()).terms) term->second.pods->add(node, sign);
  for (const auto* entry : counter_index_.selectors_for(*pod.traits)) {
    const auto& counter = static_cast<const Counter&>(*entry);
    if ((counter.query.counts_terminating || !pod.terminating) && selects(counter.query, *pod.traits))
      counter.pods->add(node, sign);
  }
}

bool PodCounts::selects(const CountQuery& query, const PodTraits& pod) const {
  return std::all_of(query.selectors.begin(), query.selectors.end(),
                     [&](const PodSelector& selector) { return view_.selects(selector, pod); });
}

std::shared_ptr<const Topology> PodCounts::topology(const std::string& key, const NodeFilter& filter) {
  if (new_topologies_ >= kNewTopologiesMax) evict_unused();
  const std::string id = std::to_string(key.size()) + ':' + key + filter.id();
  CachedTopology& cached = topologies_[id];
  cached.used = true;
  if (cached.topology) return cached.topology;
  new_topologies_ += 1 + id.size() / kTopologyBytes;
  cached.topology = std::make_shared<Topology>(key, filter);
  for (const auto* node : view_.nodes()) cached.topology->add(*node);
  visits_ += view_.nodes().size();
  return cached.topology;
}

CountsPtr PodCounts::count(const CountQuery& query) {
  if (new_counters_ >= kNewCountersMax) evict_unused();
  auto domains = topology(query.topology_key, query.nodes);
  // The address identifies the topology, because the counter keeps it alive.
  std::string id = std::to_string(reinterpret_cast<std::uintptr_t>(domains.get()));
  id += query.counts_terminating ? '+' : '-';
  for (const auto& selector : query.selectors) id += selector.id();
  Counter& counter = counters_[id];
  counter.used = true;
  if (counter.pods) return counter.pods;
  new_counters_ += 1 + id.size() / kCounterBytes;
  counter.query = query;
  counter.pods = std::make_shared<DomainCounts>(std::move(domains));
  counter_index_.add_selector(counter, query.selectors.front());
  for (const auto* entry : group_index_.pods_for(query.selectors.front())) {
    const auto& pods = static_cast<const Group&>(*entry).pods;
    if (!selects(query, *pods.begin()->first->traits)) continue;
    visits_ += pods.size();
    for (const auto& [pod, node] : pods)
      if (query.counts_terminating || !pod->terminating) counter.pods->add(*node, 1);
  }
  return counter.pods;
}

std::vector<PlacedTerm> PodCounts::terms_selecting(const PodTraits& pod) const {
  std::vector<PlacedTerm> out;
  for (const auto* entry : term_index_.selectors_for(pod)) {
    const auto& term = static_cast<const Term&>(*entry);
    if (term.pods->total() > 0 && view_.selects(term.selector, pod))
      out.push_back({term.forbids, term.weight, term.pods});
  }
  return out;
}

void PodCounts::namespace_labels_changed() {
  evict_counters([](const Counter& counter) {
    return std::any_of(counter.query.selectors.begin(), counter.query.selectors.end(),
                       [](const PodSelector& selector) { return selector.namespace_selector.has_value(); });
  });
}

void PodCounts::evict_counters(const std::function<bool(Counter&)>& should_go) {
  for (auto at = counters_.begin(); at != counters_.end();) {
    const bool goes = should_go(at->second);
    if (goes) counter_index_.remove(at->second);
    at = goes ? counters_.erase(at) : std::next(at);
  }
}

void PodCounts::evict_unused() {
  new_counters_ = new_topologies_ = 0;
  evict_counters([](Counter& counter) { return !std::exchange(counter.used, false); });
  for (auto at = topologies_.begin(); at != topologies_.end();) {
    const bool goes = !std::exchange(at->second.used, false) && at->second.topology.use_count() == 1;
    at = goes ? topologies_.erase(at) : std::next(at);
  }
}

}  // namespace mk::scheduler
