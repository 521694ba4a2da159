#include "devices/pools.h"

#include <algorithm>

namespace mk::scheduler {

using api::Object;

namespace {

// Of a slice's spec or of one device.
template <class Holder>
DevicePlace place_of(Holder holder) {
  return {std::string(holder.node_name()), holder.all_nodes().is_true(),
          api::parse_node_terms(holder.node_selector()), holder.node_selector()};
}

void add_slice(resourcev1::ResourceSliceSpec spec, DevicePool& pool) {
  const DeviceId base{std::string(spec.driver()), std::string(spec.pool().name()), ""};
  const bool each_its_own = spec.per_device_node_selection().is_true();
  const DevicePlace place = place_of(spec);
  for (const auto set : spec.shared_counters()) {
    auto& counters = pool.counters[std::string(set.name())];
    for (const auto& [name, counter] : set.counters()) counters[std::string(name)] = or_zero(counter.value());
  }
  for (const auto device : spec.devices()) {
    SliceDevice out{base, device, each_its_own ? place_of(device) : place,
                    device.allow_multiple_allocations().is_true()};
    out.id.name = device.name();
    pool.devices.push_back(std::move(out));
  }
}

bool has_double_names(const DevicePool& pool) {
  std::set<std::string_view> names;
  return std::any_of(pool.devices.begin(), pool.devices.end(),
                     [&](const SliceDevice& device) { return !names.insert(device.id.name).second; });
}

}  // namespace

bool DevicePlace::reaches(const NodeInfo& at) const {
  if (!node.empty()) return node == at.name;
  return everywhere || (selector && api::any_term_matches(terms, at.labels, at.name));
}

DevicePools::DevicePools(const api::Objects& all, const api::Objects& taint_rules) {
  // Slices of an older generation are on their way out.
  std::map<std::pair<std::string, std::string>, std::int64_t> newest;
  const auto key = [](resourcev1::ResourceSliceSpec spec) {
    return std::pair(std::string(spec.driver()), std::string(spec.pool().name()));
  };
  for (const Object& slice : all) slices.push_back(api::dra::with_taint_rules(slice, taint_rules));
  std::sort(slices.begin(), slices.end(),
            [](const Object& a, const Object& b) { return a.name() < b.name(); });
  for (const Object& slice : slices) {
    const auto spec = resourcev1::ResourceSlice(slice).spec();
    if (!spec) continue;
    auto& generation = newest.try_emplace(key(spec), -1).first->second;
    generation = std::max(generation, spec.pool().generation());
  }
  std::map<std::pair<std::string, std::string>, std::int64_t> present;
  for (const Object& slice : slices) {
    const auto spec = resourcev1::ResourceSlice(slice).spec();
    if (!spec || spec.pool().generation() != newest[key(spec)]) continue;
    DevicePool& pool = pools[key(spec)];
    add_slice(spec, pool);
    pool.complete = ++present[key(spec)] == spec.pool().resource_slice_count();
  }
  for (auto& [name, pool] : pools) pool.valid = !has_double_names(pool);
}

void TakenDevices::add(resourcev1::AllocationResult allocation) {
  for (const auto result : allocation.devices().results()) {
    if (result.admin_access().is_true()) continue;  // looks on, and takes nothing
    const DeviceId id{std::string(result.driver()), std::string(result.pool()), std::string(result.device())};
    if (result.share_id().empty()) {
      whole.insert(id);
      continue;
    }
    auto& used = shared[id];
    for (const auto& [name, amount] : result.consumed_capacity()) {
      auto& sum = used[std::string(name)];
      sum = sum + or_zero(amount);
    }
  }
}

}  // namespace mk::scheduler
