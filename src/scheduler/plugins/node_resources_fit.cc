#include <algorithm>
#include <cmath>

#include "devices/book.h"
#include "mk/base/saturating.h"
#include "plugins/plugins.h"

namespace mk::scheduler::plugins {
namespace {

// Every request fits into what the node has left. Scores by the share that stays free (LeastAllocated).
class NodeResourcesFit : public Plugin {
 public:
  explicit NodeResourcesFit(const DeviceBook* devices) : devices_(devices) {}
  std::string name() const override { return "NodeResourcesFit"; }

  Status filter(const CycleState&, const PodInfo& pod, const NodeInfo& node) override {
    Status status;
    // Asked for more than the whole node has: no eviction helps.
    const auto lacks = [&](std::int64_t asked, std::int64_t used, std::int64_t total) {
      if (asked == 0 || asked <= saturating_add(total, -used)) return false;
      if (status.ok()) status.code = Status::Code::kUnschedulable;
      if (asked > total) status.code = Status::Code::kUnresolvable;
      return true;
    };
    const auto refuse = [&](const char* reason) {
      if (status.literal == nullptr) {
        status.literal = reason;
      } else {
        status.texts.emplace_back(reason);
      }
    };
    if (node.requested.pods + 1 > node.allocatable.pods) {
      status = Status::unschedulable("Too many pods");
    }
    const auto& asked = pod.traits->requests;
    if (lacks(asked.milli_cpu, node.requested.milli_cpu, node.allocatable.milli_cpu))
      refuse("Insufficient cpu");
    if (lacks(asked.memory, node.requested.memory, node.allocatable.memory)) refuse("Insufficient memory");
    if (lacks(asked.ephemeral, node.requested.ephemeral, node.allocatable.ephemeral))
      refuse("Insufficient ephemeral-storage");
    for (const auto& [resource, amount] : asked.extended) {
      // What the node has not may be devices that DynamicResources finds.
      const bool counted = devices_ == nullptr || amount_of(node.allocatable, resource) > 0;
      if (!counted && devices_->stands_for(resource)) continue;
      if (lacks(amount, amount_of(node.requested, resource), amount_of(node.allocatable, resource)))
        status.texts.push_back("Insufficient " + resource);
    }
    return status;
  }

  std::int64_t weight() const override { return 1; }

  Scores score(const CycleState&, const PodInfo& pod, const ClusterView&, const NodeList& nodes) override {
    const auto& asked = pod.traits->scored;
    Scores scores(nodes.size());
    std::transform(nodes.begin(), nodes.end(), scores.begin(), [&asked](const NodeInfo* node) {
      const auto cpu =
          free_share(saturating_add(node->scored.milli_cpu, asked.milli_cpu), node->allocatable.milli_cpu);
      const auto memory =
          free_share(saturating_add(node->scored.memory, asked.memory), node->allocatable.memory);
      return (cpu + memory) / 2;
    });
    return scores;
  }

  bool may_help(const ClusterEvent& event) const override {
    using Kind = ClusterEvent::Kind;
    return event.kind == Kind::kNodeAdded || event.kind == Kind::kPodRemoved ||
           event.kind == Kind::kPodChanged || event.kind == Kind::kDevicesChanged ||
           (event.kind == Kind::kNodeChanged && event.allocatable);
  }

 private:
  static std::int64_t amount_of(const Resources& resources, const std::string& name) {
    const auto found = resources.extended.find(name);
    return found == resources.extended.end() ? 0 : found->second;
  }

  static std::int64_t free_share(std::int64_t used, std::int64_t total) {
    if (total <= 0 || used > total) return 0;
    const std::int64_t free = total - std::max<std::int64_t>(used, 0);
    return total > INT64_MAX / kMaxScore ? free / (total / kMaxScore) : free * kMaxScore / total;
  }

  const DeviceBook* devices_;
};

// Prefers nodes on which the pod brings the used shares of CPU and memory closer together.
class BalancedAllocation : public Plugin {
 public:
  std::string name() const override { return "NodeResourcesBalancedAllocation"; }
  std::int64_t weight() const override { return 1; }

  Status pre_filter(CycleState&, const PodInfo&, const ClusterView&) override { return Status::skip(); }

  // A pod that asks for nothing does not change any balance.
  Scores score(const CycleState&, const PodInfo& pod, const ClusterView&, const NodeList& nodes) override {
    const auto& asked = pod.traits->requests;
    if (asked.milli_cpu == 0 && asked.memory == 0) return {};
    Scores scores(nodes.size());
    std::transform(nodes.begin(), nodes.end(), scores.begin(),
                   [&asked](const NodeInfo* node) { return score_node(asked, *node); });
    return scores;
  }

  static std::int64_t score_node(const Resources& asked, const NodeInfo& node) {
    if (node.allocatable.milli_cpu <= 0 || node.allocatable.memory <= 0) return kMaxScore * 3 / 4;
    const auto share = [](std::int64_t used, std::int64_t total) {
      return std::min(1.0, static_cast<double>(used) / static_cast<double>(total));
    };
    const auto balance = [&](std::int64_t milli_cpu, std::int64_t bytes) {
      const auto cpu = share(saturating_add(node.requested.milli_cpu, milli_cpu), node.allocatable.milli_cpu);
      const auto memory = share(saturating_add(node.requested.memory, bytes), node.allocatable.memory);
      const auto deviation = std::abs(cpu - memory) / 2;  // the standard deviation of two shares
      return static_cast<std::int64_t>((1 - deviation) * static_cast<double>(kMaxScore));
    };
    const auto gain = balance(asked.milli_cpu, asked.memory) - balance(0, 0);
    return kMaxScore / 2 + (kMaxScore / 2 + gain) / 2;
  }

  bool may_help(const ClusterEvent&) const override { return false; }
};

}  // namespace

std::unique_ptr<Plugin> make_node_resources_fit(const DeviceBook* devices) {
  return std::make_unique<NodeResourcesFit>(devices);
}
std::unique_ptr<Plugin> make_balanced_allocation() {
  return std::make_unique<BalancedAllocation>();
}

}  // namespace mk::scheduler::plugins
