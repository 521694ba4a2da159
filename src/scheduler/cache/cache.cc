#include "cache/cache.h"

#include <algorithm>

namespace mk::scheduler {
namespace {
// After binding, the watch shows the pod within milliseconds; if it does not, the pod was deleted in between.
constexpr auto kPatience = std::chrono::minutes(15);

std::string zone_of(const NodeInfo& node) {
  return node.label("topology.kubernetes.io/region") + "/" + node.label("topology.kubernetes.io/zone");
}
}  // namespace

Cache::Node& Cache::find_or_add_node(const std::string& name) {
  const auto [found, is_new] = nodes_.try_emplace(name);
  Node& node = found->second;
  if (!is_new) return node;
  node.name = name;
  node.index = free_indexes_.empty() ? nodes_.size() - 1 : free_indexes_.back();
  if (!free_indexes_.empty()) free_indexes_.pop_back();
  return node;
}

// A deleted node stays until its pods are deleted too.
void Cache::erase_if_unused(const Node& node) {
  if (node.known || !node.pods.empty()) return;
  free_indexes_.push_back(node.index);
  nodes_.erase(nodes_.find(node.name));
}

void Cache::set_node(const api::Object& object) {
  NodeInfo next;
  next.set_node(object);
  Node& node = find_or_add_node(next.name);
  const bool moves = !node.known || node.labels != next.labels || node.taints != next.taints;
  if (!node.known || node.zone != zone_of(next)) known_stale_ = true;
  if (moves) counts_.remove_node(node);
  node.set_node(object);
  node.zone = zone_of(node);
  if (moves) counts_.add_node(node);
  set_images(node, corev1::Node(object).status().images());
}

void Cache::remove_node(const std::string& name) {
  const auto found = nodes_.find(name);
  if (found == nodes_.end()) return;
  known_stale_ = true;
  counts_.remove_node(found->second);
  set_images(found->second, {});
  found->second.clear_node();
  erase_if_unused(found->second);
}

void Cache::set_images(Node& node, api::List<corev1::ContainerImage> images) {
  for (const auto image : node.images) {
    image->second.erase(node.index);
    if (image->second.empty()) images_.erase(image);
  }
  node.images.clear();
  for (const auto image : images) {
    for (const auto name : image.names()) {
      const auto entry = images_.try_emplace(std::string(name)).first;
      if (entry->second.emplace(node.index, image.size_bytes()).second) node.images.push_back(entry);
    }
  }
}

void Cache::set_service(const api::Key& key, const api::JsonObject& selector) {
  Service& service = services_[key];
  service_index_.remove(service);
  if (selector.empty()) {
    services_.erase(key);
    return;
  }
  service.pods.selector = api::LabelSelector::from_map(selector);
  service.pods.namespaces = {key.ns};
  service_index_.add_selector(service, service.pods);
}

void Cache::set_namespace(const std::string& name, const api::JsonObject& labels) {
  auto& known = namespace_labels_[name];
  if (known != labels) counts_.namespace_labels_changed();
  known = labels;
  if (labels.empty()) namespace_labels_.erase(name);
}

void Cache::set_pod(const PodPtr& pod) {
  displace(pod->uid);
  assumed_.erase(pod->uid);
  place(pod);
}

void Cache::remove_pod(const std::string& uid) {
  assumed_.erase(uid);
  displace(uid);
}

void Cache::assume(const PodPtr& pod) {
  displace(pod->uid);
  place(pod);
  assumed_[pod->uid] = std::nullopt;
}

void Cache::confirm_later(const std::string& uid) {
  const auto found = assumed_.find(uid);
  if (found != assumed_.end()) found->second = clock_.mono() + kPatience;
}

void Cache::forget(const std::string& uid) {
  if (assumed_.erase(uid) != 0) displace(uid);
}

std::vector<PodPtr> Cache::expire() {
  std::vector<PodPtr> expired;
  for (const auto& [uid, end] : assumed_) {
    if (end && *end <= clock_.mono()) expired.push_back(placed_.at(uid));
  }
  for (const auto& pod : expired) forget(pod->uid);
  return expired;
}

void Cache::place(const PodPtr& pod) {
  Node& node = find_or_add_node(pod->node);
  node.add_pod(pod);
  placed_.emplace(pod->uid, pod);
  counts_.add_pod(*pod, node);
  count_priority_and_claims(*pod, 1);
}

void Cache::displace(const std::string& uid) {
  const auto found = placed_.find(uid);
  if (found == placed_.end()) return;
  const auto pod = found->second;
  placed_.erase(found);
  Node& node = nodes_.at(pod->node);
  count_priority_and_claims(*pod, -1);
  counts_.remove_pod(*pod, node);
  node.remove_pod(uid);
  erase_if_unused(node);
}

void Cache::count_priority_and_claims(const PodInfo& pod, int sign) {
  if ((priorities_[pod.priority] += sign) == 0) priorities_.erase(pod.priority);
  std::set<api::Key> claims;
  for (const auto& volume : pod.claims) claims.emplace(pod.key.ns, volume.claim);
  for (const auto& claim : claims)
    if ((claim_users_[claim] += sign) == 0) claim_users_.erase(claim);
}

const NodeInfo* Cache::node(const std::string& name) const {
  const auto found = nodes_.find(name);
  return found == nodes_.end() || !found->second.known ? nullptr : &found->second;
}

PodPtr Cache::pod(const std::string& uid) const {
  const auto found = placed_.find(uid);
  return found == placed_.end() ? nullptr : found->second;
}

const std::vector<NodeInfo*>& Cache::nodes() const {
  auto& nodes = const_cast<Cache*>(this)->nodes_;
  if (known_stale_) {
    known_.clear();
    // The zones take turns, so that a sample of consecutive nodes covers all of them.
    std::map<std::string, std::vector<NodeInfo*>> zones;
    for (auto& [name, node] : nodes) {
      if (node.known) zones[node.zone].push_back(&node);
    }
    for (std::size_t turn = 0; !zones.empty(); ++turn) {
      for (const auto& [zone, members] : zones) known_.push_back(members[turn]);
      std::erase_if(zones, [turn](const auto& zone) { return zone.second.size() == turn + 1; });
    }
  }
  known_stale_ = false;
  return known_;
}

bool Cache::selects(const PodSelector& selector, const PodTraits& pod) const {
  ++matches_;
  if (!selector.controller_uid.empty() && selector.controller_uid != pod.controller_uid) return false;
  if (!selector.selector.matches(pod.labels)) return false;
  if (selector.namespaces.contains(pod.ns)) return true;
  if (!selector.namespace_selector) return false;
  const api::JsonObject none;
  const auto labels = namespace_labels_.find(pod.ns);
  return selector.namespace_selector->matches(labels == namespace_labels_.end() ? none : labels->second);
}

std::vector<PodSelector> Cache::service_selectors(const PodTraits& pod) const {
  std::vector<PodSelector> found;
  for (const auto* entry : service_index_.selectors_for(pod)) {
    const auto& service = static_cast<const Service&>(*entry);
    if (selects(service.pods, pod)) found.push_back(service.pods);
  }
  return found;
}

int Cache::pods_using(const api::Key& claim) const {
  const auto found = claim_users_.find(claim);
  return found == claim_users_.end() ? 0 : found->second;
}

const ClusterView::ImageSizes* Cache::image_sizes(const std::string& image) const {
  const auto found = images_.find(image);
  return found == images_.end() ? nullptr : &found->second;
}

}  // namespace mk::scheduler
