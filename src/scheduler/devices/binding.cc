#include "devices/binding.h"

#include <algorithm>

#include "mk/api/pods.h"
#include "mk/api/views/resourcev1.h"

namespace mk::scheduler {

namespace {

constexpr auto kAttachedWithin = std::chrono::minutes(10);

bool same_device(api::resourcev1::AllocatedDeviceStatus status,
                 api::resourcev1::DeviceRequestAllocationResult result) {
  return status.driver() == result.driver() && status.pool() == result.pool() &&
         status.device() == result.device() && status.share_id() == result.share_id();
}

}  // namespace

Binding binding_of(const api::Object& claim, rt::WallTime now) {
  const auto status = api::resourcev1::ResourceClaim(claim).status();
  const auto since = rt::parse_time(status.allocation().allocation_timestamp());
  const bool is_late = since && *since + kAttachedWithin < now;
  Binding out = Binding::kReady;
  for (const auto result : status.allocation().devices().results()) {
    if (result.binding_conditions().empty()) continue;
    const auto device = status.devices().find_if([result](auto each) { return same_device(each, result); });
    const auto is_true = [device](std::string_view type) { return api::is_true(device.conditions(), type); };
    if (std::ranges::any_of(result.binding_failure_conditions(), is_true)) return Binding::kFailed;
    if (std::ranges::all_of(result.binding_conditions(), is_true)) continue;
    if (is_late) return Binding::kFailed;
    out = Binding::kWaiting;
  }
  return out;
}

}  // namespace mk::scheduler
