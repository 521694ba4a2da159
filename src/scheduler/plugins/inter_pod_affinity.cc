#include <algorithm>

#include "plugins/plugins.h"

namespace mk::scheduler::plugins {
namespace {

constexpr char kInterPodAffinity[] = "InterPodAffinity";

struct TermCounts {
  CountsPtr pods;
  int what_if = 0;  // pods added to the examined node

  int at(const NodeInfo& node) const { return pods->at(node) + what_if; }
};

struct AffinityState {
  std::vector<CountsPtr> refusing;  // placed pods whose anti-affinity selects this pod, by term
  int refusing_what_if = 0;
  std::vector<TermCounts> wanted;    // per topology key: pods that all required affinity terms select
  std::vector<TermCounts> unwanted;  // per required anti-affinity term
  bool wants_itself = false;
  const ClusterView* view = nullptr;
};

bool all_select(const std::vector<PodAffinityTerm>& terms, const PodInfo& other, const ClusterView& view) {
  return std::all_of(terms.begin(), terms.end(),
                     [&](const PodAffinityTerm& term) { return view.selects(term, *other.traits); });
}

CountsPtr count_selected(const PodAffinityTerm& term, const ClusterView& view) {
  return view.count({{term}, true, term.topology_key, {}});
}

class InterPodAffinity : public Plugin {
 public:
  std::string name() const override { return kInterPodAffinity; }

  Status pre_filter(CycleState& state, const PodInfo& pod, const ClusterView& view) override {
    AffinityState made;
    made.view = &view;
    for (auto& term : view.terms_selecting(*pod.traits))
      if (term.forbids) made.refusing.push_back(std::move(term.pods));
    const auto& required = pod.traits->required_affinity;
    std::set<std::string> keys;
    for (const auto& term : required) {
      if (!keys.insert(term.topology_key).second) continue;
      made.wanted.push_back({view.count({{required.begin(), required.end()}, true, term.topology_key, {}})});
      // No node has this key. Going on would copy all terms for each of them.
      if (made.wanted.back().pods->topology().domains() == 0) break;
    }
    made.wants_itself = all_select(required, pod, view);
    for (const auto& term : pod.traits->required_anti) made.unwanted.push_back({count_selected(term, view)});
    if (made.refusing.empty() && made.wanted.empty() && made.unwanted.empty()) return Status::skip();
    state.make<AffinityState>(kInterPodAffinity) = std::move(made);
    return Status::success();
  }

  Status filter(const CycleState& cycle, const PodInfo&, const NodeInfo& node) override {
    const auto& state = *cycle.get<AffinityState>(kInterPodAffinity);
    if (!affinity_holds(state, node)) return Status::unresolvable("node(s) didn't match pod affinity rules");
    for (const auto& term : state.unwanted)
      if (term.at(node) > 0) return Status::unschedulable("node(s) didn't match pod anti-affinity rules");
    int refusing = state.refusing_what_if;
    for (const auto& pods : state.refusing) refusing += pods->at(node);
    if (refusing > 0)
      return Status::unschedulable("node(s) didn't satisfy existing pods anti-affinity rules");
    return Status::success();
  }

  void pod_added(CycleState& cycle, const PodInfo& pod, const PodInfo& other, const NodeInfo& node) override {
    adjust(cycle, pod, other, node, 1);
  }
  void pod_removed(CycleState& cycle, const PodInfo& pod, const PodInfo& other,
                   const NodeInfo& node) override {
    adjust(cycle, pod, other, node, -1);
  }

  std::int64_t weight() const override { return 2; }

  Scores score(const CycleState&, const PodInfo& pod, const ClusterView& view,
               const NodeList& nodes) override {
    Scores scores;
    const auto add = [&](const CountsPtr& pods, std::int64_t weight) {
      if (weight == 0 || pods->total() == 0) return;
      scores.resize(nodes.size());
      for (std::size_t i = 0; i < nodes.size(); ++i) scores[i] += weight * pods->at(*nodes[i]);
    };
    for (const auto& term : pod.traits->preferred_affinity) add(count_selected(term, view), term.weight);
    for (const auto& term : pod.traits->preferred_anti) add(count_selected(term, view), -term.weight);
    for (const auto& term : view.terms_selecting(*pod.traits)) add(term.pods, term.weight);
    if (scores.empty()) return scores;
    const auto [least, most] = std::minmax_element(scores.begin(), scores.end());
    const auto low = *least, span = *most - *least;
    for (auto& score : scores) score = span == 0 ? 0 : kMaxScore * (score - low) / span;
    return scores;
  }

  bool may_help(const ClusterEvent& event) const override {
    using Kind = ClusterEvent::Kind;
    return event.kind != Kind::kOther && event.kind != Kind::kPodUnassignedChanged &&
           (event.kind != Kind::kNodeChanged || event.labels);
  }

 private:
  // The first pod of a group that wants to be near itself has nobody to be near yet.
  static bool affinity_holds(const AffinityState& state, const NodeInfo& node) {
    bool every = true, is_first = state.wants_itself;
    for (const auto& term : state.wanted) {
      if (!term.pods->covers(node)) return false;
      if (term.at(node) <= 0) every = false;
      if (term.pods->total() + term.what_if > 0) is_first = false;
    }
    return every || is_first;
  }

  static void adjust(CycleState& cycle, const PodInfo& pod, const PodInfo& other, const NodeInfo& node,
                     int sign) {
    auto& state = *cycle.get<AffinityState>(kInterPodAffinity);
    const ClusterView& view = *state.view;
    for (const auto& term : other.traits->required_anti)
      if (node.has_label(term.topology_key) && view.selects(term, *pod.traits))
        state.refusing_what_if += sign;
    if (all_select(pod.traits->required_affinity, other, view))
      for (auto& term : state.wanted) term.what_if += sign;
    for (std::size_t i = 0; i < state.unwanted.size(); ++i)
      if (state.unwanted[i].pods->covers(node) && view.selects(pod.traits->required_anti[i], *other.traits))
        state.unwanted[i].what_if += sign;
  }
};

}  // namespace

std::unique_ptr<Plugin> make_inter_pod_affinity() {
  return std::make_unique<InterPodAffinity>();
}

}  // namespace mk::scheduler::plugins
