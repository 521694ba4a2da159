#pragma once

#include <string>
#include <vector>

#include "kit/objects.h"
#include "mk/api/node_selector.h"

// Which nodes a DaemonSet's pods belong on. Pure.
namespace mk::controller::daemonset {

inline constexpr char kHash[] = "controller-revision-hash";
inline constexpr char kGeneration[] = "pod-template-generation";
inline const api::Gvk kSetKind{"apps", "v1", "DaemonSet"};

// Should a pod be made on the node; may one that is there stay?
struct Placement {
  bool run = false, stay = false;
  bool operator==(const Placement&) const = default;
};

// What a template demands of nodes, read once for many of them. Daemons tolerate what a node in trouble is
// tainted with.
class Demands {
 public:
  explicit Demands(corev1::PodTemplateSpec pod_template);
  Placement on(const api::Object& node) const;
  api::List<corev1::Toleration> tolerations() const { return spec().tolerations(); }

 private:
  corev1::PodSpec spec() const { return api::view_of<corev1::PodSpec>(spec_); }

  api::Object spec_;  // the template's, with the daemons' tolerations
  std::optional<std::vector<api::NodeTerm>> terms_;
};

// A pod for one node: the scheduler places it there by its node affinity.
api::Object make_pod(const api::Object& set, const Demands& demands, const std::string& node,
                     const std::string& hash);
// Where a pod runs or is meant to run.
std::string node_of(const api::Object& pod);
// The text of the annotation that counts changes of the template.
std::string template_generation(const api::Object& set);

}  // namespace mk::controller::daemonset
