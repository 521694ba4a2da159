#pragma once

#include <string>
#include <vector>

#include "devices/pools.h"

namespace mk::scheduler {

// A request of a claim, or one of its alternatives.
struct DeviceRequest {
  std::string base, name;  // "gpu" and "gpu", or "gpu/large" for an alternative
  api::Object device_class;
  api::List<resourcev1::DeviceSelector> selectors;
  api::List<resourcev1::DeviceToleration> tolerations;
  ResourceList capacity;
};

struct ChosenDevice {
  const SliceDevice* device;
  const DeviceRequest* request;
  bool admin = false;
  Amounts consumed;  // of one that others may have a part of
};

// Does a taint of the device keep the request away? Pure.
bool is_tainted(resourcev1::Device device, const DeviceRequest& request);

// status.allocation of a claim that gets these devices on that node.
api::Object make_allocation(resourcev1::ResourceClaim claim, const std::vector<ChosenDevice>& chosen,
                            const std::string& node);

}  // namespace mk::scheduler
