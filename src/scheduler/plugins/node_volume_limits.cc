#include <algorithm>

#include "plugins/plugins.h"
#include "volumes/book.h"

namespace mk::scheduler::plugins {
namespace {

constexpr char kNodeVolumeLimits[] = "NodeVolumeLimits";

// A node can have so many volumes of a CSI driver and no more.
class NodeVolumeLimits : public Plugin {
 public:
  explicit NodeVolumeLimits(VolumeBook& book) : book_(book) {}
  std::string name() const override { return kNodeVolumeLimits; }

  Status pre_filter(CycleState& state, const PodInfo& pod, const ClusterView&) override {
    std::set<DriverVolume> wanted;
    book_.add_volumes(pod, wanted);
    if (wanted.empty()) return Status::skip();
    state.make<std::set<DriverVolume>>(kNodeVolumeLimits) = std::move(wanted);
    return Status::success();
  }

  Status filter(const CycleState& state, const PodInfo&, const NodeInfo& node) override {
    const auto* wanted = state.get<std::set<DriverVolume>>(kNodeVolumeLimits);
    if (wanted == nullptr) return Status::success();
    for (const DriverVolume& volume : *wanted) {
      if (book_.drivers().is_missing(volume.driver, node.name))
        return Status::unschedulable(volume.driver + " CSI driver is not installed on the node");
    }
    const auto& limits = book_.drivers().limits(node.name);
    if (std::none_of(wanted->begin(), wanted->end(),
                     [&limits](const DriverVolume& volume) { return limits.count(volume.driver) != 0; }))
      return Status::success();
    std::set<DriverVolume> all = book_.volumes_on(node);
    const auto before = all.size();
    all.insert(wanted->begin(), wanted->end());
    if (all.size() == before) return Status::success();  // all of them are there
    for (const auto& [driver, most] : limits) {
      const auto is_its = [&driver](const DriverVolume& volume) { return volume.driver == driver; };
      if (std::any_of(wanted->begin(), wanted->end(), is_its) &&
          std::count_if(all.begin(), all.end(), is_its) > most)
        return Status::unschedulable("node(s) exceed max volume count");
    }
    return Status::success();
  }

  bool may_help(const ClusterEvent& event) const override {
    using Kind = ClusterEvent::Kind;
    return event.kind == Kind::kNodeAdded || event.kind == Kind::kPodRemoved ||
           event.kind == Kind::kVolumesChanged;
  }

 private:
  VolumeBook& book_;
};

}  // namespace

std::unique_ptr<Plugin> make_node_volume_limits(VolumeBook& book) {
  return std::make_unique<NodeVolumeLimits>(book);
}

}  // namespace mk::scheduler::plugins
