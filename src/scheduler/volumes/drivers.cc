#include "volumes/drivers.h"

#include <algorithm>

#include "mk/api/views/storagev1.h"

namespace mk::scheduler {

using api::Object;
namespace storagev1 = api::storagev1;

namespace {

const std::string kCapacitiesOf = "capacities-of-class", kOnNode = "attachments-on-node";

api::Gvr storage(const char* resource) {
  return {"storage.k8s.io", "v1", resource};
}

DriverBook::Limits read_limits(storagev1::CSINode node) {
  DriverBook::Limits out;
  for (const auto driver : node.spec().drivers())
    if (const auto count = driver.allocatable().count()) out[std::string(driver.name())] = *count;
  return out;
}

// The size of one volume, where the driver tells it; else what is left in all.
bool offers(storagev1::CSIStorageCapacity capacity, const api::Quantity& size) {
  const auto room = capacity.maximum_volume_size() ? capacity.maximum_volume_size() : capacity.capacity();
  return room && *room >= size;
}

}  // namespace

DriverBook::DriverBook(client::Client& client, rt::Clock& clock, rt::Random& random)
    : nodes_(client, clock, random, storage("csinodes"), "", client::ListOptions()),
      drivers_(client, clock, random, storage("csidrivers"), "", client::ListOptions()),
      capacities_(client, clock, random, storage("csistoragecapacities"), "", client::ListOptions()),
      attachments_(client, clock, random, storage("volumeattachments"), "", client::ListOptions()) {
  capacities_.add_index(kCapacitiesOf, [](const Object& capacity) {
    return std::vector{std::string(storagev1::CSIStorageCapacity(capacity).storage_class_name())};
  });
  attachments_.add_index(kOnNode, [](const Object& attachment) {
    return std::vector{std::string(storagev1::VolumeAttachment(attachment).spec().node_name())};
  });
  nodes_.on_change([this](const Object& before, const Object& after) {
    const std::string name((after ? after : before).name());
    auto limits = after ? read_limits(after) : Limits();
    if (limits.empty()) {
      limits_.erase(name);
    } else {
      limits_[name] = std::move(limits);
    }
  });
}

void DriverBook::on_change(const std::function<void()>& changed) {
  for (auto* informer : {&nodes_, &drivers_, &capacities_, &attachments_})
    informer->on_change([changed](const Object&, const Object&) { changed(); });
}

void DriverBook::start(rt::Group& group) {
  for (auto* informer : {&nodes_, &drivers_, &capacities_, &attachments_}) informer->start(group);
}

// Not for the attachments: a cluster whose role for schedulers is kept by hand since an earlier release may
// refuse them for ever. Then only volumes without pods are not counted.
rt::Task<> DriverBook::wait_synced() {
  for (auto* informer : {&nodes_, &drivers_, &capacities_}) co_await informer->wait_synced();
}

const DriverBook::Limits& DriverBook::limits(const std::string& node) const {
  static const Limits kNone;
  const auto found = limits_.find(node);
  return found == limits_.end() ? kNone : found->second;
}

bool DriverBook::is_missing(const std::string& driver, const std::string& node) const {
  const auto known = drivers_.get(api::Key("", driver));
  if (!storagev1::CSIDriver(known).spec().prevent_pod_scheduling_if_missing().is_true()) return false;
  const auto there = nodes_.get(api::Key("", node));
  return !storagev1::CSINode(there).spec().drivers().find_if(
      [&driver](auto each) { return each.name() == driver; });
}

api::Objects DriverBook::attachments(const std::string& node) const {
  return attachments_.by_index(kOnNode, node);
}

std::optional<std::vector<api::LabelSelector>> DriverBook::room(const Object& storage_class,
                                                                const api::Quantity& size) const {
  const std::string name(storagev1::StorageClass(storage_class).provisioner());
  const auto driver = drivers_.get(api::Key("", name));
  if (!storagev1::CSIDriver(driver).spec().storage_capacity().is_true()) return std::nullopt;
  std::vector<api::LabelSelector> out;
  for (const auto& capacity : capacities_.by_index(kCapacitiesOf, std::string(storage_class.name()))) {
    const auto nodes = storagev1::CSIStorageCapacity(capacity).node_topology();
    if (!nodes || !offers(capacity, size)) continue;
    if (auto selector = api::LabelSelector::from_view(nodes); selector.ok())
      out.push_back(std::move(*selector));
  }
  return out;
}

}  // namespace mk::scheduler
