// Reading of affinity terms and topology spread constraints.
#include <algorithm>

#include "framework/types.h"
#include "mk/api/editors/metav1.h"
#include "mk/base/strings.h"

namespace mk::scheduler {

std::string PodSelector::id() const {
  std::string out = std::to_string(controller_uid.size()) + ':' + controller_uid;
  out += selector.everything() ? "*" : selector.str();
  for (const auto& ns : namespaces) out += ';' + ns;
  if (namespace_selector) out += '|' + (namespace_selector->everything() ? "*" : namespace_selector->str());
  return out + '\n';
}

bool PodTraits::selects(const NodeInfo& node) const {
  return node_selector.matches(node.labels) &&
         (!required_nodes || any_term_matches(*required_nodes, node.labels, node.name));
}

namespace {

// The result is empty unless every term names its nodes.
std::set<std::string> nodes_named_by(const std::vector<NodeTerm>& terms) {
  std::set<std::string> names;
  for (const auto& term : terms) {
    const auto field = std::find_if(term.fields.begin(), term.fields.end(), [](const auto& each) {
      return each.key == "metadata.name" && each.op == api::LabelSelector::Op::kIn;
    });
    if (field == term.fields.end()) return {};
    names.insert(field->values.begin(), field->values.end());
  }
  return names;
}

api::LabelSelector selector_or_nothing(api::metav1::LabelSelector selector) {
  return api::LabelSelector::from_view(selector).value_or(api::LabelSelector::nothing());
}

// matchLabelKeys and mismatchLabelKeys: the pod's own values of those keys become part of the selector.
api::LabelSelector with_label_keys(api::metav1::LabelSelector selector, api::List<std::string_view> match,
                                   api::List<std::string_view> mismatch, const PodTraits& pod) {
  if (!selector || (match.empty() && mismatch.empty())) return selector_or_nothing(selector);
  api::Draft draft(selector);
  const auto take = [&](api::List<std::string_view> keys, api::metav1::LabelSelectorOperator op) {
    for (const auto key : keys) {
      const auto* value = pod.labels.if_contains(key);
      // The API server has merged the value that the label had at the pod's creation, and that one counts.
      const auto is_merged = [&](auto each) { return each.key() == key && each.op() == op; };
      if (value == nullptr || selector.match_expressions().find_if(is_merged)) continue;
      const auto expression = draft.match_expressions().append();
      expression.key().set(key);
      expression.op().set(op);
      expression.values().append().set(value->get_string());
    }
  };
  take(match, api::metav1::LabelSelectorOperator::kIn);
  take(mismatch, api::metav1::LabelSelectorOperator::kNotIn);
  const api::Object merged = draft.finish();
  return selector_or_nothing(api::view_of<api::metav1::LabelSelector>(merged));
}

PodAffinityTerm parse_pod_term(corev1::PodAffinityTerm term, const PodTraits& pod) {
  PodAffinityTerm made;
  made.selector =
      with_label_keys(term.label_selector(), term.match_label_keys(), term.mismatch_label_keys(), pod);
  made.topology_key = term.topology_key();
  for (const auto ns : term.namespaces()) made.namespaces.emplace(ns);
  if (const auto selector = term.namespace_selector()) {
    made.namespace_selector = selector_or_nothing(selector);
  } else if (made.namespaces.empty()) {
    made.namespaces.insert(pod.ns);
  }
  return made;
}

// Of a PodAffinity or a PodAntiAffinity.
template <class Affinity>
void parse_pod_terms(Affinity affinity, const PodTraits& pod, std::vector<PodAffinityTerm>& required,
                     std::vector<PodAffinityTerm>& preferred) {
  for (const auto term : affinity.required_during_scheduling_ignored_during_execution())
    required.push_back(parse_pod_term(term, pod));
  for (const auto weighted : affinity.preferred_during_scheduling_ignored_during_execution()) {
    if (!weighted.pod_affinity_term()) continue;
    preferred.push_back(parse_pod_term(weighted.pod_affinity_term(), pod));
    preferred.back().weight = weighted.weight();
  }
}

}  // namespace

void parse_affinity(PodTraits& info, corev1::PodSpec spec) {
  info.node_selector = api::LabelSelector::from_map(api::to_json_object(spec.node_selector()));
  info.node_affinity_id = info.node_selector.str();
  const auto nodes = spec.affinity().node_affinity();
  if (const auto required = nodes.required_during_scheduling_ignored_during_execution()) {
    info.required_nodes = api::parse_node_terms(required);
    info.node_affinity_id += required.json();
    info.named_nodes = nodes_named_by(*info.required_nodes);
  }
  for (const auto weighted : nodes.preferred_during_scheduling_ignored_during_execution())
    if (const auto term = weighted.preference())
      info.preferred_nodes.emplace_back(weighted.weight(), api::parse_node_term(term));
  parse_pod_terms(spec.affinity().pod_affinity(), info, info.required_affinity, info.preferred_affinity);
  parse_pod_terms(spec.affinity().pod_anti_affinity(), info, info.required_anti, info.preferred_anti);
}

void parse_spread(PodTraits& info, corev1::PodSpec spec) {
  for (const auto entry : spec.topology_spread_constraints()) {
    SpreadConstraint made;
    made.max_skew = std::max<std::int64_t>(entry.max_skew(), 1);
    made.min_domains = entry.min_domains().value_or(0);
    made.topology_key = entry.topology_key();
    made.hard = entry.when_unsatisfiable() != corev1::UnsatisfiableConstraintAction::kScheduleAnyway;
    made.honor_affinity = entry.node_affinity_policy() != corev1::NodeInclusionPolicy::kIgnore;
    made.honor_taints = entry.node_taints_policy() == corev1::NodeInclusionPolicy::kHonor;
    made.pods.namespaces = {info.ns};
    made.pods.selector = with_label_keys(entry.label_selector(), entry.match_label_keys(), {}, info);
    if (made.pods.selector.everything()) made.pods.selector = api::LabelSelector::nothing();  // as upstream
    info.spread.push_back(std::move(made));
  }
}

}  // namespace mk::scheduler
