#include "nodeipam/nodeipam_controller.h"

#include <algorithm>

#include "kit/objects.h"
#include "mk/api/node_annotations.h"
#include "mk/api/nodes.h"
#include "mk/base/strings.h"

namespace mk::controller {
namespace {

constexpr std::size_t kFormerNetworksMax = 100;  // characters; a node has one address of each family

std::vector<CidrSet> cut(const ManagerOptions& options) {
  std::vector<CidrSet> out;
  for (const auto& range : options.cluster_cidr)
    if (auto pieces = CidrSet::make(range, options.node_mask(range.family())))
      out.push_back(std::move(*pieces));
  for (CidrSet& pieces : out)
    for (const IpRange& range : options.service_cidr) pieces.exclude(range);
  return out;
}

}  // namespace

// One worker: pieces are given one after another.
NodeIpamController::NodeIpamController(Context& context_)
    : Controller(context_, "node-controller", 1),
      nodes_(watch(api::resources::kNodes,
                   [this](const api::Object& before, const api::Object& after) {
                     node_changed(before, after);
                     return after && lacks_range(after) ? self(before, after) : Keys();
                   })),
      pods_(context_.informers.indexed(api::resources::kPods, kByNode, node_index)),
      pieces_(cut(context_.options)) {}

bool NodeIpamController::lacks_range(const api::Object& node) const {
  const auto has = api::pod_ranges(node);
  return std::any_of(pieces_.begin(), pieces_.end(),
                     [&has](const CidrSet& each) { return of_family(has, each.family()) == nullptr; });
}

// Runs for every node before the workers start, and for each change after.
void NodeIpamController::node_changed(const api::Object& before, const api::Object& after) {
  if (before && departed_ && (!after || after.uid() != before.uid())) departed_->emplace(before.name());
  if (!after || !lacks_range(after)) {
    if (const auto offer = offered_.extract(std::string((after ? after : before).name())))
      for (const auto& range : offer.mapped())
        for (auto& pieces : pieces_) pieces.release(range);
  }
  for (const auto& range : api::pod_ranges((after ? after : before)))
    for (auto& pieces : pieces_) after ? pieces.occupy(range) : pieces.release(range);
}

std::vector<IpAddress> NodeIpamController::stray_addresses(const std::string& node) const {
  const api::Object present = nodes_.get(api::Key("", node));
  const auto ranges = present ? api::pod_ranges(present) : std::vector<IpRange>();
  std::vector<IpAddress> out;
  for (const api::Object& object : pods_.by_index(kByNode, node)) {
    const corev1::Pod pod(object);
    const auto phase = pod.status().phase();
    if (pod.spec().host_network() || phase == corev1::PodPhase::kSucceeded ||
        phase == corev1::PodPhase::kFailed)
      continue;
    for (const auto each : pod.status().pod_ips()) {
      const auto address = IpAddress::parse(each.ip());
      const IpRange* own = address ? of_family(ranges, address->family()) : nullptr;
      if (address && (own == nullptr || !own->contains(*address))) out.push_back(*address);
    }
  }
  return out;
}

std::vector<IpAddress> NodeIpamController::addresses_in_use(const std::string& except) {
  if (!departed_) {
    departed_.emplace();
    for (const api::Object pod : pods_.all())
      for (std::string& name : node_index(pod))
        if (const auto node = nodes_.get(api::Key("", name)); !node || lacks_range(node))
          departed_->insert(std::move(name));
  }
  std::vector<IpAddress> out;
  std::erase_if(*departed_, [&](const std::string& node) {
    const auto stray = stray_addresses(node);
    if (node != except) out.insert(out.end(), stray.begin(), stray.end());
    return stray.empty();
  });
  return out;
}

rt::Task<Result<void>> NodeIpamController::reconcile(api::Key key) {
  const auto node = nodes_.get(key);
  if (!node || node.deleting() || !lacks_range(node)) co_return ok();
  auto ranges = api::pod_ranges(node);
  auto& offer = offered_[key.name];
  const auto in_use = addresses_in_use(key.name);
  auto wanted = stray_addresses(key.name);
  for (const auto text : split(node.annotation(api::kFormerPodNetworks).substr(0, kFormerNetworksMax), ','))
    if (const auto address = IpAddress::parse(text)) wanted.push_back(*address);
  for (auto& pieces : pieces_) {
    if (of_family(ranges, pieces.family()) != nullptr) continue;
    const auto* earlier = of_family(offer, pieces.family());
    const auto range = earlier ? std::optional(*earlier) : pieces.take(wanted, in_use);
    if (!range) {
      const std::string cause =
          "no part of --cluster-cidr is left; delete unused Nodes, or use smaller node ranges";
      event(node, "Warning", "CIDRNotAvailable",
            "Node " + key.name + " status is now: CIDRNotAvailable: " + cause);
      co_return Error(Reason::kServiceUnavailable, cause);
    }
    if (!earlier) offer.push_back(*range);
    ranges.push_back(*range);
  }
  api::Draft<corev1::Node> patch;
  patch.metadata().uid().set(node.uid());
  patch.spec().pod_cidr().set(ranges.front().str());
  for (const auto& range : ranges) patch.spec().pod_cidrs().append().set(range.str());
  co_return client::ignore_not_found(co_await client().patch(
      api::resources::kNodes, key, "", client::PatchType::kMerge, patch.patch(), client::WriteOptions()));
}

}  // namespace mk::controller
