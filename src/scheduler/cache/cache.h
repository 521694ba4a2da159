#pragma once

#include <map>
#include <unordered_map>

#include "cache/pod_counts.h"

namespace mk::scheduler {

// What runs where: nodes with the pods on them, kept up to date change by change. Pods that the scheduler has
// just placed are assumed to be there until the watch says so or the assumption expires.
class Cache : public ClusterView {
 public:
  explicit Cache(rt::Clock& clock) : clock_(clock) {}

  void set_node(const api::Object& node);
  void remove_node(const std::string& name);
  // A pod with a node, as the watch shows it (also when it changed or was assumed before).
  void set_pod(const PodPtr& pod);
  void remove_pod(const std::string& uid);
  // An empty selector stands for a deleted Service too.
  void set_service(const api::Key& key, const api::JsonObject& selector);
  void set_namespace(const std::string& name, const api::JsonObject& labels);

  void assume(const PodPtr& pod);              // pod->node names the node
  void confirm_later(const std::string& uid);  // bound: expires unless the watch shows it in time
  void confirm(const std::string& uid) { assumed_.erase(uid); }
  void forget(const std::string& uid);
  bool assumed(const std::string& uid) const { return assumed_.count(uid) != 0; }
  // Drops assumptions whose time is over and says which.
  std::vector<PodPtr> expire();

  const NodeInfo* node(const std::string& name) const;
  PodPtr pod(const std::string& uid) const;  // nullptr: on no node
  std::size_t pods() const { return placed_.size(); }
  bool has_pod_below(std::int64_t priority) const {
    return !priorities_.empty() && priorities_.begin()->first < priority;
  }
  // The selectors matched and the pods and nodes counted so far. Tests guard its growth.
  std::size_t work() const { return matches_ + counts_.visits(); }

  // ClusterView
  const std::vector<NodeInfo*>& nodes() const override;
  bool selects(const PodSelector& selector, const PodTraits& pod) const override;
  std::shared_ptr<const Topology> topology(const std::string& key, const NodeFilter& filter) const override {
    return counts_.topology(key, filter);
  }
  CountsPtr count(const CountQuery& query) const override { return counts_.count(query); }
  std::vector<PlacedTerm> terms_selecting(const PodTraits& pod) const override {
    return counts_.terms_selecting(pod);
  }
  std::vector<PodSelector> service_selectors(const PodTraits& pod) const override;
  int pods_using(const api::Key& claim) const override;
  const ImageSizes* image_sizes(const std::string& image) const override;

 private:
  using Images = std::map<std::string, ImageSizes>;
  struct Node : NodeInfo {
    std::string zone;
    std::vector<Images::iterator> images;
  };
  struct Service : LabelIndex::Entry {
    PodSelector pods;
  };

  Node& find_or_add_node(const std::string& name);
  void erase_if_unused(const Node& node);
  void set_images(Node& node, api::List<corev1::ContainerImage> images);
  void place(const PodPtr& pod);
  void displace(const std::string& uid);
  void count_priority_and_claims(const PodInfo& pod, int sign);

  rt::Clock& clock_;
  std::map<std::string, Node> nodes_;
  std::vector<std::size_t> free_indexes_;
  std::unordered_map<std::string_view, PodPtr> placed_;                   // by uid, which points into the pod
  std::unordered_map<std::string, std::optional<rt::MonoTime>> assumed_;  // by uid, with the end of patience
  Images images_;
  std::map<std::int64_t, int> priorities_;
  std::map<api::Key, int> claim_users_;
  std::map<std::string, api::JsonObject> namespace_labels_;
  std::map<api::Key, Service> services_;
  LabelIndex service_index_;
  mutable PodCounts counts_{*this};
  mutable std::vector<NodeInfo*> known_;
  mutable bool known_stale_ = true;
  mutable std::size_t matches_ = 0;
};

}  // namespace mk::scheduler
