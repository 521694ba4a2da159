#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "mk/api/node_selector.h"
#include "mk/api/object.h"
#include "mk/api/pods.h"
#include "mk/api/resource_claims.h"
#include "mk/api/selector.h"
#include "mk/rt/clock.h"

// What the scheduler knows of pods and nodes: typed, read once from the objects, so that no filter parses.
namespace mk::scheduler {

namespace corev1 = api::corev1;

using ResourceList = api::Map<std::optional<api::Quantity>>;

struct Resources {
  std::int64_t milli_cpu = 0, memory = 0, ephemeral = 0, pods = 0;
  std::map<std::string, std::int64_t> extended;

  void add(const Resources& other, int sign = 1);
  void raise_to(const Resources& other);  // the larger of each
  bool operator==(const Resources&) const = default;
};
Resources parse_resources(ResourceList list);
// What a pod asks for: containers and sidecars together, or the largest init container if that is more; a
// pod-level request instead of either; and its overhead. During a resize, the larger of the old and the new
// amount counts.
Resources pod_requests(corev1::Pod pod);
// The node can never grant what the pod's spec now asks for.
bool is_resize_infeasible(corev1::Pod pod);

struct Toleration {
  std::string key, op, value, effect;
};
struct Taint {
  std::string key, value, effect;
  bool operator==(const Taint&) const = default;
};
bool tolerates(const std::vector<Toleration>& tolerations, const Taint& taint);

// A host port in use or wanted; ip "" and "0.0.0.0" stand for every address.
struct HostPort {
  std::string ip, protocol;
  std::int64_t port = 0;
  bool clashes(const HostPort& other) const;
};

using api::any_term_matches;
using api::NodeTerm;

// Selects pods by namespace, labels and controller; ClusterView::selects applies it.
struct PodSelector {
  api::LabelSelector selector;
  std::set<std::string> namespaces;
  std::optional<api::LabelSelector> namespace_selector;  // of namespaces; none: by name only
  std::string controller_uid;                            // "": any

  bool selects_nothing() const { return !selector.everything() && selector.requirements().empty(); }
  std::string id() const;  // selectors with the same id select the same pods
};

struct PodAffinityTerm : PodSelector {
  std::string topology_key;
  std::int64_t weight = 0;  // preferred terms
};

struct SpreadConstraint {
  std::int64_t max_skew = 1, min_domains = 0;
  std::string topology_key;
  bool hard = true;
  bool honor_affinity = true, honor_taints = false;
  PodSelector pods;
};

// A volume that stands for a claim of the pod's namespace.
struct PodVolume {
  std::string claim;
  bool ephemeral = false;  // made for this pod
};

struct NodeInfo;

// What the replicas of a workload have in common. They share one copy; `traits_id` must cover every field.
struct PodTraits {
  std::string ns;
  std::string controller_uid;  // only of a ReplicaSet, a ReplicationController or a StatefulSet
  api::JsonObject labels;
  Resources requests, scored;  // scored: with the amounts assumed where nothing is asked for
  std::vector<HostPort> ports;
  std::vector<Toleration> tolerations;
  api::LabelSelector node_selector;
  std::optional<std::vector<NodeTerm>> required_nodes;
  std::string node_affinity_id;       // identifies the two fields above; "" if they allow every node
  std::set<std::string> named_nodes;  // if not empty, required_nodes allows no others (DaemonSets)
  std::vector<std::pair<std::int64_t, NodeTerm>> preferred_nodes;
  std::vector<PodAffinityTerm> required_affinity, required_anti, preferred_affinity, preferred_anti;
  std::vector<SpreadConstraint> spread;
  std::vector<std::string> images;       // of containers and volumes, with a tag or a digest
  bool restarts_all_containers = false;  // by a rule, which the node must support
  std::size_t containers = 0;

  bool selects(const NodeInfo& node) const;  // by node selector and required node affinity
};

// Hands out one copy of equal traits.
class TraitsPool {
 public:
  std::weak_ptr<const PodTraits>& slot(std::string id);

 private:
  std::map<std::string, std::weak_ptr<const PodTraits>> slots_;
  std::size_t purge_at_ = 0;
};

struct PodInfo {
  // No index depends on these two, so a status update replaces them in place.
  mutable api::Packed object;
  mutable rt::WallTime started;
  std::uint64_t fingerprint = 0;
  api::Key key;
  std::string uid, node, nominated_node;
  std::shared_ptr<const PodTraits> traits;
  std::int64_t priority = 0;
  bool terminating = false, never_preempts = false, gated = false;
  std::vector<PodVolume> claims;
  std::vector<api::dra::PodClaim> devices;

  void set_object(const api::Object& pod) const;
};
using PodPtr = std::shared_ptr<const PodInfo>;
PodPtr make_pod_info(const api::Object& pod, TraitsPool* pool = nullptr);
// A hash of all that the scheduler reads of a placed pod, except its node, phase and start time.
std::uint64_t fingerprint_of(const api::Object& object);
// By their text: a spec that says the same in another order counts as changed.
bool same_spec(const api::Object& before, const api::Object& after);

struct NodeInfo {
  std::string name;
  bool known = false;  // false: pods name it, but there is no such Node object
  api::JsonObject labels;
  std::size_t index = 0;  // small, and unique among the nodes of the cache
  std::vector<Taint> taints;
  bool unschedulable = false, can_restart_all_containers = false;
  Resources allocatable, requested, scored;
  std::vector<HostPort> ports;
  std::vector<PodPtr> pods;

  void set_node(const api::Object& node);
  void clear_node();
  void add_pod(const PodPtr& pod);
  bool remove_pod(const std::string& uid);
  std::string label(const std::string& key) const;
  bool has_label(const std::string& key) const { return labels.contains(key); }
};

// Affinity terms with Kubernetes' reading of selectors; in affinity.cc.
void parse_affinity(PodTraits& info, corev1::PodSpec spec);
void parse_spread(PodTraits& info, corev1::PodSpec spec);

}  // namespace mk::scheduler
