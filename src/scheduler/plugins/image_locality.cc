#include <algorithm>

#include "plugins/plugins.h"

namespace mk::scheduler::plugins {
namespace {

// Prefers nodes that have the pod's images already, weighed by size. An image that few nodes have counts
// less, so that the first node to pull it does not attract all replicas.
class ImageLocality : public Plugin {
 public:
  std::string name() const override { return "ImageLocality"; }
  std::int64_t weight() const override { return 1; }

  Status pre_filter(CycleState&, const PodInfo&, const ClusterView&) override { return Status::skip(); }

  Status pre_score(CycleState& state, const PodInfo& pod, const ClusterView& view,
                   const std::vector<const NodeInfo*>&) override {
    auto& shares = state.make<std::vector<double>>(name());  // of the nodes that have each image
    for (const auto& image : pod.images) {
      const auto has_image = [&image](const NodeInfo* node) { return node->images.contains(image); };
      shares.push_back(
          static_cast<double>(std::count_if(view.nodes().begin(), view.nodes().end(), has_image)) /
          static_cast<double>(view.nodes().size()));
    }
    return Status::success();
  }

  std::int64_t score(const CycleState& state, const PodInfo& pod, const NodeInfo& node) override {
    constexpr std::int64_t kLeast = 23LL << 20;   // not worth a thought
    constexpr std::int64_t kSizeMax = 1LL << 40;  // a node may report any size
    const std::int64_t most = (1000LL << 20) * static_cast<std::int64_t>(pod.containers);
    std::int64_t present = 0;
    const auto& shares = *state.get<std::vector<double>>(name());
    for (std::size_t i = 0; i < pod.images.size(); ++i) {
      const auto found = node.images.find(pod.images[i]);
      if (found != node.images.end())
        present +=
            static_cast<std::int64_t>(static_cast<double>(std::min(found->second, kSizeMax)) * shares[i]);
    }
    present = std::clamp(present, kLeast, std::max(most, kLeast));
    return most <= kLeast ? 0 : kMaxScore * (present - kLeast) / (most - kLeast);
  }

  bool may_help(const ClusterEvent&) const override { return false; }
};

}  // namespace

std::unique_ptr<Plugin> make_image_locality() {
  return std::make_unique<ImageLocality>();
}

}  // namespace mk::scheduler::plugins
