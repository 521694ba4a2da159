#include "plugins/plugins.h"
#include "volumes/book.h"

namespace mk::scheduler::plugins {
namespace {

constexpr char kVolumeBinding[] = "VolumeBinding";

// Kubernetes' plugin VolumeZone: a volume may name its zones or regions in labels, joined by "__". A node
// without any such label belongs to a cluster of one zone.
bool is_in_zone_of(const api::Object& volume, const NodeInfo& node) {
  constexpr std::pair<const char*, const char*> kLabels[] = {
      // each with the label that has replaced it
      {"failure-domain.beta.kubernetes.io/zone", "topology.kubernetes.io/zone"},
      {"failure-domain.beta.kubernetes.io/region", "topology.kubernetes.io/region"},
      {"topology.kubernetes.io/zone", "topology.kubernetes.io/zone"},
      {"topology.kubernetes.io/region", "topology.kubernetes.io/region"}};
  bool node_has_zone = false, matches = true;
  for (const auto& [key, successor] : kLabels) {
    node_has_zone |= node.has_label(key);
    const std::string zones(volume.label(key));
    if (zones.empty()) continue;
    const std::string own = node.label(node.has_label(key) ? key : successor);
    matches &= ("__" + zones + "__").find("__" + own + "__") != std::string::npos;
  }
  return matches || !node_has_zone;
}

// Where a pod's volumes are, or can be.
class VolumeBinding : public Plugin {
 public:
  explicit VolumeBinding(VolumeBook& book) : book_(book) {}
  std::string name() const override { return kVolumeBinding; }

  Status pre_filter(CycleState& state, const PodInfo& pod, const ClusterView&) override {
    if (pod.claims.empty()) return Status::skip();
    return book_.read(pod, state.make<PodClaims>(kVolumeBinding));
  }

  Status filter(const CycleState& state, const PodInfo&, const NodeInfo& node) override {
    const auto* claims = state.get<PodClaims>(kVolumeBinding);
    if (claims == nullptr) return Status::success();
    if (claims->volume_missing)
      return Status::unresolvable(
          "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)");
    for (const auto& [volume, terms] : claims->bound) {
      if (!terms.empty() && !api::any_term_matches(terms, node.labels, node.name))
        return Status::unresolvable("node(s) didn't match PersistentVolume's node affinity");
      if (!is_in_zone_of(volume, node)) return Status::unresolvable("node(s) had no available volume zone");
    }
    std::vector<ClaimChoice> choices;
    return VolumeBook::choose(*claims, node, choices);
  }

  // Decides anew, for the one node, as the cycle's state is gone: nothing has happened in between.
  Status reserve(const PodInfo& pod, const NodeInfo& node) override {
    if (pod.claims.empty()) return Status::success();
    PodClaims claims;
    auto status = book_.read(pod, claims);
    if (!status.ok() || claims.open.empty()) return status;
    std::vector<ClaimChoice> choices;
    status = VolumeBook::choose(claims, node, choices);
    if (status.ok()) book_.promise(pod, node, std::move(choices));
    return status;
  }

  void unreserve(const std::string& uid) override { book_.release(uid); }
  bool has_pre_bind(const PodInfo& pod) const override { return book_.promised(pod.uid); }
  rt::Task<Result<void>> pre_bind(PodPtr pod) override {
    auto done = co_await book_.carry_out(std::move(pod));
    if (!done.ok()) co_return std::move(done).error().wrap("binding volumes");
    co_return ok();
  }

  bool may_help(const ClusterEvent& event) const override {
    return event.kind == ClusterEvent::Kind::kNodeAdded ||
           event.kind == ClusterEvent::Kind::kVolumesChanged ||
           (event.kind == ClusterEvent::Kind::kNodeChanged && event.labels);
  }

 private:
  VolumeBook& book_;
};

}  // namespace

std::unique_ptr<Plugin> make_volume_binding(VolumeBook& book) {
  return std::make_unique<VolumeBinding>(book);
}

}  // namespace mk::scheduler::plugins
