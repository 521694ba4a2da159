#include "daemonset/placement.h"

#include <algorithm>
#include <array>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "kit/objects.h"

namespace mk::controller::daemonset {
namespace {

struct Trouble {
  const char* key;
  corev1::TaintEffect effect;
};
constexpr std::array<Trouble, 6> kTroubles{
    {{"node.kubernetes.io/not-ready", corev1::TaintEffect::kNoExecute},
     {"node.kubernetes.io/unreachable", corev1::TaintEffect::kNoExecute},
     {"node.kubernetes.io/disk-pressure", corev1::TaintEffect::kNoSchedule},
     {"node.kubernetes.io/memory-pressure", corev1::TaintEffect::kNoSchedule},
     {"node.kubernetes.io/pid-pressure", corev1::TaintEffect::kNoSchedule},
     {"node.kubernetes.io/unschedulable", corev1::TaintEffect::kNoSchedule}}};
constexpr Trouble kNoNetwork{"node.kubernetes.io/network-unavailable", corev1::TaintEffect::kNoSchedule};

api::Object with_tolerations(corev1::PodSpec spec) {
  api::Draft<corev1::PodSpec> draft(spec);
  const auto add = [&draft](const Trouble& trouble) {
    const auto write = [&trouble](api::Editor<corev1::Toleration> toleration) {
      toleration.erase();
      toleration.key().set(trouble.key);
      toleration.op().set(corev1::TolerationOperator::kExists);
      toleration.effect().set(trouble.effect);
    };
    // The template's own toleration is replaced, because its tolerationSeconds would evict the daemon.
    bool replaced = false;
    draft.tolerations().for_each([&](corev1::Toleration present, auto editor) {
      if (present.key() != trouble.key || present.effect() != trouble.effect ||
          present.op() != corev1::TolerationOperator::kExists)
        return;
      write(editor);
      replaced = true;
    });
    if (!replaced) write(draft.tolerations().append());
  };
  for (const auto& trouble : kTroubles) add(trouble);
  if (spec.host_network()) add(kNoNetwork);
  return draft.finish();
}

// Of a PodSpec or its editor.
auto required_nodes(auto spec) {
  return spec.affinity().node_affinity().required_during_scheduling_ignored_during_execution();
}

}  // namespace

Demands::Demands(corev1::PodTemplateSpec pod_template) : spec_(with_tolerations(pod_template.spec())) {
  if (const auto required = required_nodes(pod_template.spec())) terms_ = api::parse_node_terms(required);
}

Placement Demands::on(const api::Object& node) const {
  const std::string name(node.name());
  const auto labels = api::metadata_of(node).labels();
  if (!spec().node_name().empty() && spec().node_name() != name) return {};
  for (const auto& [key, value] : spec().node_selector()) {
    if (!labels.contains(key) || labels[key] != value) return {};
  }
  if (terms_ && !api::any_term_matches(*terms_, api::to_json_object(labels), name)) return {};
  Placement placement{true, true};
  for (const auto taint : corev1::Node(node).spec().taints()) {
    const auto tolerates_it = [taint](auto toleration) { return api::tolerates(toleration, taint); };
    if (taint.effect() == corev1::TaintEffect::kPreferNoSchedule ||
        std::ranges::any_of(tolerations(), tolerates_it))
      continue;
    placement.run = false;
    if (taint.effect() == corev1::TaintEffect::kNoExecute) placement.stay = false;
  }
  return placement;
}

std::string template_generation(const api::Object& set) {
  return std::string(set.annotation("deprecated.daemonset.template.generation"));
}

api::Object make_pod(const api::Object& set, const Demands& demands, const std::string& node,
                     const std::string& hash) {
  api::Draft<corev1::Pod> pod;
  fill_from_template(pod, appsv1::DaemonSet(set).spec().template_(), set, kSetKind);
  pod.metadata().labels()[kHash].set(hash);
  if (const auto generation = template_generation(set); !generation.empty())
    pod.metadata().labels()[kGeneration].set(generation);
  pod.spec().tolerations().set(demands.tolerations());
  const auto terms = required_nodes(pod.spec()).node_selector_terms();
  terms.erase();
  const auto field = terms.append().match_fields().append();
  field.key().set("metadata.name");
  field.op().set(corev1::NodeSelectorOperator::kIn);
  field.values().append().set(node);
  return pod.finish();
}

std::string node_of(const api::Object& pod) {
  if (const auto name = node_name_of(pod); !name.empty()) return std::string(name);
  for (const auto term : required_nodes(corev1::Pod(pod).spec()).node_selector_terms()) {
    for (const auto field : term.match_fields()) {
      if (field.key() == "metadata.name" && field.values().size() == 1)
        return std::string(field.values().front());
    }
  }
  return "";
}

}  // namespace mk::controller::daemonset
