#include "devices/constraint.h"

#include <algorithm>

namespace mk::scheduler {

namespace {

// By its full name, or without the domain where that is the driver's own.
resourcev1::DeviceAttribute attribute_of(const SliceDevice& device, const std::string& name) {
  const auto all = device.entry.attributes();
  if (const auto found = all[name]) return found;
  const auto slash = name.find('/');
  if (slash == std::string::npos || name.compare(0, slash, device.id.driver) != 0) return {};
  return all[std::string_view(name).substr(slash + 1)];
}

}  // namespace

std::optional<DeviceConstraint> DeviceConstraint::parse(resourcev1::DeviceConstraint given) {
  DeviceConstraint out;
  out.requests_ = api::to_strings(given.requests());
  out.attribute_ = given.match_attribute();
  if (!out.attribute_.empty()) return out;
  out.attribute_ = given.distinct_attribute();
  out.distinct_ = true;
  return out.attribute_.empty() ? std::nullopt : std::optional(std::move(out));
}

bool DeviceConstraint::concerns(const DeviceRequest& request) const {
  const auto names = [&](const std::string& name) {
    return std::find(requests_.begin(), requests_.end(), name) != requests_.end();
  };
  return requests_.empty() || names(request.base) || names(request.name);
}

bool DeviceConstraint::allows(const std::vector<ChosenDevice>& chosen, const DeviceRequest& request,
                              const SliceDevice& device) const {
  if (!concerns(request)) return true;
  const auto value = attribute_of(device, attribute_);
  if (!value) return false;
  return std::all_of(chosen.begin(), chosen.end(), [&](const ChosenDevice& other) {
    if (!concerns(*other.request)) return true;
    const auto its = attribute_of(*other.device, attribute_);
    return its && (its.as_value() == value.as_value()) != distinct_;
  });
}

}  // namespace mk::scheduler
