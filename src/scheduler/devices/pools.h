#pragma once

#include <compare>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "framework/types.h"
#include "mk/api/object.h"
#include "mk/api/quantity.h"
#include "mk/api/views/resourcev1.h"

// What drivers offer in ResourceSlices, and what of it is taken.
namespace mk::scheduler {

namespace resourcev1 = api::resourcev1;

struct DeviceId {
  std::string driver, pool, name;
  auto operator<=>(const DeviceId&) const = default;
  std::string str() const { return driver + "/" + pool + "/" + name; }
};

// From which nodes a device can be used.
struct DevicePlace {
  std::string node;         // one; "": see below
  bool everywhere = false;  // else nodes that a selector chooses
  std::vector<NodeTerm> terms;
  corev1::NodeSelector selector;
  bool reaches(const NodeInfo& at) const;
};

struct SliceDevice {
  DeviceId id;
  resourcev1::Device entry;  // in the slice
  DevicePlace place;
  bool shareable = false;  // several claims may have a part of it
};

// Amounts by name.
using Amounts = std::map<std::string, api::Quantity>;

// The devices of a driver that are described together, and counted together where one is a part of others.
struct DevicePool {
  bool complete = true;  // false: its driver is replacing the slices right now
  bool valid = true;     // no name is there twice
  std::vector<SliceDevice> devices;
  std::map<std::string, Amounts> counters;  // by counter set
};

// All pools by driver and name, in that order; devices by the names of their slices, as drivers wrote them.
struct DevicePools {
  explicit DevicePools(const api::Objects& all, const api::Objects& taint_rules = {});
  std::vector<api::Object> slices;  // the pools point into them
  std::map<std::pair<std::string, std::string>, DevicePool> pools;
};

// Devices that claims have.
struct TakenDevices {
  std::set<DeviceId> whole;
  std::map<DeviceId, Amounts> shared;  // what is used of their capacities
  void add(resourcev1::AllocationResult allocation);
};

inline api::Quantity or_zero(const std::optional<api::Quantity>& amount) {
  return amount.value_or(api::Quantity());
}

}  // namespace mk::scheduler
