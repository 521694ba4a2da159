#include "devices/allocation.h"

#include <algorithm>

#include "mk/api/editors/resourcev1.h"
#include "mk/api/resource_claims.h"
#include "mk/base/ids.h"

namespace mk::scheduler {

namespace {

void write_result(const ChosenDevice& chosen, api::Editor<resourcev1::DeviceRequestAllocationResult> out) {
  const SliceDevice& device = *chosen.device;
  out.request().set(chosen.request->name);
  out.driver().set(device.id.driver);
  out.pool().set(device.id.pool);
  out.device().set(device.id.name);
  if (chosen.admin) out.admin_access().set(true);
  out.tolerations().set(chosen.request->tolerations);
  out.binding_conditions().set(device.entry.binding_conditions());
  out.binding_failure_conditions().set(device.entry.binding_failure_conditions());
  if (!device.shareable) return;
  out.share_id().set(new_uid());
  for (const auto& [name, amount] : chosen.consumed) out.consumed_capacity()[name].set(amount);
}

// The classes' settings first, each once with all its requests, then those of the claim that concern them.
void write_configs(resourcev1::ResourceClaim claim, const std::vector<ChosenDevice>& chosen,
                   api::Editor<api::List<resourcev1::DeviceAllocationConfiguration>> out) {
  std::vector<const DeviceRequest*> requests;
  for (const auto& each : chosen)
    if (std::find(requests.begin(), requests.end(), each.request) == requests.end())
      requests.push_back(each.request);
  for (std::size_t i = 0; i < requests.size(); ++i) {
    const auto same_class = [&](const DeviceRequest* other) {
      return other->device_class.name() == requests[i]->device_class.name();
    };
    if (std::any_of(requests.begin(), requests.begin() + static_cast<std::ptrdiff_t>(i), same_class))
      continue;
    for (const auto config : resourcev1::DeviceClass(requests[i]->device_class).spec().config()) {
      const auto entry = out.append();
      entry.opaque().set(config.opaque());
      entry.source().set(resourcev1::AllocationConfigSource::kFromClass);
      for (const auto* request : requests)
        if (same_class(request)) entry.requests().append().set(request->name);
    }
  }
  for (const auto config : claim.spec().devices().config()) {
    const auto of = config.requests();
    const auto is_named = [of](const auto* request) {
      return of.contains(request->base) || of.contains(request->name);
    };
    if (!of.empty() && std::none_of(requests.begin(), requests.end(), is_named)) continue;
    const auto entry = out.append();
    entry.opaque().set(config.opaque());
    entry.source().set(resourcev1::AllocationConfigSource::kFromClaim);
    entry.requests().set(of);
  }
}

// Writes nothing if any node will do.
void write_selector(const std::vector<ChosenDevice>& chosen, const std::string& node,
                    api::Editor<corev1::NodeSelector> out) {
  const auto term = out.node_selector_terms().append();
  const auto binds = [](const ChosenDevice& each) {
    return !each.device->place.node.empty() || each.device->entry.binds_to_node().is_true();
  };
  if (std::any_of(chosen.begin(), chosen.end(), binds)) {
    const auto name = term.match_fields().append();
    name.key().set("metadata.name");
    name.op().set(corev1::NodeSelectorOperator::kIn);
    name.values().append().set(node);
    return;
  }
  std::vector<api::Value> labels, fields;
  const auto add = [](auto from, std::vector<api::Value>& added, auto to) {
    for (const auto item : from) {
      if (std::find(added.begin(), added.end(), item.as_value()) != added.end()) continue;
      added.push_back(item.as_value());
      to.append().set(item);
    }
  };
  for (const auto& each : chosen) {
    for (const auto given : each.device->place.selector.node_selector_terms()) {
      add(given.match_expressions(), labels, term.match_expressions());
      add(given.match_fields(), fields, term.match_fields());
    }
  }
}

}  // namespace

bool is_tainted(resourcev1::Device device, const DeviceRequest& request) {
  return std::ranges::any_of(device.taints(), [&](resourcev1::DeviceTaint taint) {
    using Effect = resourcev1::DeviceTaintEffect;
    return (taint.effect() == Effect::kNoSchedule || taint.effect() == Effect::kNoExecute) &&
           !request.tolerations.find_if(
               [taint](auto toleration) { return api::dra::tolerates_taint(toleration, taint); });
  });
}

api::Object make_allocation(resourcev1::ResourceClaim claim, const std::vector<ChosenDevice>& chosen,
                            const std::string& node) {
  api::Draft<resourcev1::AllocationResult> out;
  out.devices().create();
  for (const auto& each : chosen) write_result(each, out.devices().results().append());
  write_configs(claim, chosen, out.devices().config());
  write_selector(chosen, node, out.node_selector());
  return out.finish();
}

}  // namespace mk::scheduler
