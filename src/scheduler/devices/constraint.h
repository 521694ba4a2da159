#pragma once

#include <optional>
#include <string>
#include <vector>

#include "devices/allocation.h"

namespace mk::scheduler {

// What devices of a claim must have in common, or must each have for themselves.
class DeviceConstraint {
 public:
  // nullopt: of a kind that is not known here.
  static std::optional<DeviceConstraint> parse(resourcev1::DeviceConstraint given);
  bool allows(const std::vector<ChosenDevice>& chosen, const DeviceRequest& request,
              const SliceDevice& device) const;

 private:
  bool concerns(const DeviceRequest& request) const;

  std::vector<std::string> requests_;  // none: all
  std::string attribute_;
  bool distinct_ = false;
};

}  // namespace mk::scheduler
