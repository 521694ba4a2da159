#include <fmt/format.h>

#include <algorithm>

#include "advice.h"
#include "mk/api/mirror.h"
#include "mk/api/node_ready.h"
#include "mk/api/pod_placement.h"
#include "rules.h"

// Finds the pods that cannot follow their mirrored volume to its other node.
namespace mk::doctor {
namespace {

const Object& volume_of_claim(const Cluster& cluster, std::string_view ns, std::string_view name) {
  const corev1::PersistentVolumeClaim claim = cluster.find("claims", ns, name);
  return cluster.find("volumes", "", claim.spec().volume_name());
}

// One pod, and one of its mirrored volumes.
class MirrorUser {
 public:
  MirrorUser(const Cluster& cluster, const Object& pod, const api::mirror::Record& record)
      : cluster_(cluster),
        pod_(pod),
        workload_(workload_of(cluster, pod)),
        record_(record),
        own_node_(corev1::Pod(pod).spec().node_name()) {}

  // Each of these returns the text of a finding, or "".
  std::string stranded() const {
    std::string out;
    for (const std::string& name : record_.usable_nodes()) {
      const Object& node = cluster_.find("nodes", "", name);
      if (name == own_node_ || !api::is_ready_node(node)) return "";
      std::string why = obstacle(node);
      if (why.empty() && !own_node_.empty() && age_of(cluster_, pod_) > kMoment)
        why = fmt::format("its nodeName is {}, so it must be created again without one", own_node_);
      if (why.empty()) return "";
      out = fmt::format("pod {} waits, because it cannot follow the volume to node {}: {}", pod_.name(), name,
                        why);
    }
    return out;
  }

  std::string without_failover() const {
    for (const api::mirror::Copy& copy : record_.copies) {
      const Object& node = cluster_.find("nodes", "", copy.node);
      if (!node) return without_second_copy();
      if (const std::string why = obstacle(node); copy.node != own_node_ && !why.empty())
        return fmt::format("pod {} could not fail over to the replica on node {}: {}", pod_.name(), copy.node,
                           why);
    }
    return "";
  }

 private:
  std::string without_second_copy() const {
    std::string out;
    for (const Object& node : cluster_.all("nodes")) {
      if (node.label(api::mirror::kCapable) != "true" || record_.index_of(node.name())) continue;
      if (api::why_excluded(pod_, node, api::StateTaints::kIgnore).empty()) return "";
      if (out.empty())
        out = fmt::format("it gets no second replica on node {}, because pod {} could not run there: {}",
                          node.name(), pod_.name(), obstacle(node));
    }
    return out;
  }

  // Why a replacement of the pod could not run on the node. A node's state has findings of its own.
  std::string obstacle(const Object& node) const {
    if (const auto pinned = template_of(workload_).spec().node_name();
        !pinned.empty() && pinned != node.name())
      return fmt::format("its {} sets nodeName to {}", workload_.kind(), pinned);
    if (std::string why = api::why_excluded(pod_, node, api::StateTaints::kIgnore); !why.empty())
      return workload_.kind() == "DaemonSet" ? "a pod of a DaemonSet belongs to one node" : why;
    // The replacement gets new ephemeral volumes.
    for (const auto source : corev1::Pod(pod_).spec().volumes())
      if (const auto claim = source.persistent_volume_claim().claim_name();
          !api::is_usable_on(volume_of_claim(cluster_, pod_.ns(), claim), node))
        return fmt::format("the volume of its claim {} is not on that node", claim);
    return "";
  }

  const Cluster& cluster_;
  const Object &pod_, &workload_;
  const api::mirror::Record& record_;
  const std::string_view own_node_;
};

}  // namespace

Findings examine_mirror_pods(const Cluster& cluster) {
  Findings out;
  std::set<std::pair<std::string, bool>> reported;  // Each claim gets one finding of each kind.
  for (const Object& pod : cluster.all("pods")) {
    if (pod.deleting() || api::has_ended(pod)) continue;
    for (const std::string& claim : claims_of(pod)) {
      const auto record = api::mirror::record_of(volume_of_claim(cluster, pod.ns(), claim));
      if (!record) continue;
      const MirrorUser user(cluster, pod, *record);
      const std::string subject = fmt::format("volume claim {}/{}", pod.ns(), claim),
                        stranded = user.stranded();
      const std::string what = stranded.empty() ? user.without_failover() : stranded;
      if (what.empty() || !reported.emplace(subject, stranded.empty()).second) continue;
      const Advice advice = inspect(kubectl("get -o yaml", workload_of(cluster, pod)));
      out.push_back(stranded.empty() ? Finding(subject, "MirrorNoFailover", what, advice)
                                     : Finding(subject, "MirrorPodStranded", what, advice));
    }
  }
  return out;
}

}  // namespace mk::doctor
