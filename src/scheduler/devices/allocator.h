#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "devices/pools.h"
#include "mk/cel/device.h"

namespace mk::scheduler {

// Compiled selectors; there are few, and each is asked about every device.
class DeviceSelectors {
 public:
  const Result<cel::Program>& get(const std::string& expression);

 private:
  std::map<std::string, Result<cel::Program>> programs_;
};

// What an allocation is made from. Everything outlives it.
struct DeviceMarket {
  const DevicePools& pools;
  const TakenDevices& taken;
  DeviceSelectors& selectors;
  std::function<api::Object(const std::string& name)> device_class;  // empty: there is none
};

// Finds devices for all requests of all claims on one node: the first ones that fit, in the order in which
// their drivers list them. The result has a status.allocation for each claim, or is empty when the node does
// not have what they want. kInvalid: a claim or a class asks for what no node can answer.
Result<std::vector<api::Object>> allocate_devices(const DeviceMarket& market, const NodeInfo& node,
                                                  const std::vector<api::Object>& claims);

}  // namespace mk::scheduler
