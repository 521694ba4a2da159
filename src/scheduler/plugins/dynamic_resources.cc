#include <algorithm>

#include "devices/book.h"
#include "plugins/plugins.h"

namespace mk::scheduler::plugins {
namespace {

constexpr char kDynamicResources[] = "DynamicResources";

// Where the devices of a pod's ResourceClaims are, or can be had.
class DynamicResources : public Plugin {
 public:
  explicit DynamicResources(DeviceBook& book) : book_(book) {}
  std::string name() const override { return kDynamicResources; }

  Status pre_filter(CycleState& state, const PodInfo& pod, const ClusterView&) override {
    if (!concerns(pod)) return Status::skip();
    return book_.read(pod, state.make<PodDevices>(kDynamicResources));
  }

  Status filter(const CycleState& state, const PodInfo&, const NodeInfo& node) override {
    const auto* devices = state.get<PodDevices>(kDynamicResources);
    std::vector<ClaimedDevices> chosen;
    return devices == nullptr ? Status::success() : book_.choose(*devices, node, chosen);
  }

  std::int64_t weight() const override { return 2; }

  // The earlier the alternatives that a node has, the better.
  Scores score(const CycleState& state, const PodInfo&, const ClusterView&, const NodeList& nodes) override {
    const auto* devices = state.get<PodDevices>(kDynamicResources);
    if (devices == nullptr || std::none_of(devices->open.begin(), devices->open.end(), has_choice)) return {};
    Scores scores;
    for (const auto* node : nodes) {
      auto& sum = scores.emplace_back();
      std::vector<ClaimedDevices> chosen;
      if (!book_.choose(*devices, *node, chosen).ok()) continue;
      for (std::size_t i = 0; i < devices->open.size(); ++i)
        sum += score_of(devices->open[i], chosen[i].result());
    }
    normalize_to_max(scores, false);
    return scores;
  }

  // Decides anew, for the one node, as the cycle's state is gone: nothing has happened in between.
  Status reserve(const PodInfo& pod, const NodeInfo& node) override {
    if (!concerns(pod)) return Status::success();
    PodDevices devices;
    std::vector<ClaimedDevices> chosen;
    auto status = book_.read(pod, devices);
    if (status.ok()) status = book_.choose(devices, node, chosen);
    if (status.ok()) book_.promise(pod, std::move(chosen));
    return status;
  }

  void unreserve(const std::string& uid) override { book_.release(uid); }
  bool has_pre_bind(const PodInfo& pod) const override {
    return !pod.devices.empty() || book_.promised(pod.uid);
  }
  rt::Task<Result<void>> pre_bind(PodPtr pod) override { return book_.carry_out(std::move(pod)); }
  rt::Task<> binding_failed(PodPtr pod) override { return book_.leave_claims(std::move(pod)); }
  bool has_work_to_undo(const PodInfo& pod) const override {
    return static_cast<bool>(book_.stuck_claim(pod));
  }
  rt::Task<> fits_nowhere(PodPtr pod) override { return book_.free_claim(std::move(pod)); }

  bool may_help(const ClusterEvent& event) const override {
    return event.kind == ClusterEvent::Kind::kNodeAdded ||
           event.kind == ClusterEvent::Kind::kDevicesChanged ||
           (event.kind == ClusterEvent::Kind::kNodeChanged && (event.labels || event.allocatable));
  }

 private:
  static constexpr std::int64_t kAlternativesMax = 8;

  static bool has_choice(resourcev1::ResourceClaim claim) {
    return std::ranges::any_of(claim.spec().devices().requests(),
                               [](auto request) { return !request.first_available().empty(); });
  }

  static std::int64_t score_of(resourcev1::ResourceClaim claim, resourcev1::AllocationResult allocation) {
    std::int64_t sum = 0;
    for (const auto request : claim.spec().devices().requests()) {
      std::int64_t worth = kAlternativesMax;
      for (const auto each : request.first_available()) {
        const std::string name = std::string(request.name()) + "/" + std::string(each.name());
        if (allocation.devices().results().find_if([&](auto result) { return result.request() == name; }))
          sum += worth;
        --worth;
      }
    }
    return sum;
  }

  static bool concerns(const PodInfo& pod) {
    return !pod.devices.empty() || !pod.traits->requests.extended.empty();
  }

  DeviceBook& book_;
};

}  // namespace

std::unique_ptr<Plugin> make_dynamic_resources(DeviceBook& book) {
  return std::make_unique<DynamicResources>(book);
}

}  // namespace mk::scheduler::plugins
