#include "devices/capacity.h"

#include <algorithm>

namespace mk::scheduler {

using api::Quantity;

namespace {

// Up to the next step from the least, or the next value of a list; nullopt: beyond what there is.
std::optional<Quantity> by_policy(const Quantity& asked, resourcev1::CapacityRequestPolicy policy) {
  if (const auto range = policy.valid_range()) {
    const Quantity least = or_zero(range.min());
    Quantity out = std::max(asked, least);
    if (const auto step = range.step(); step && step->value() > 0) {
      const auto over = (out.value() - least.value()) % step->value();
      if (over != 0) out = out + Quantity::of(step->value() - over);
    }
    const auto most = range.max();
    return most && out > *most ? std::nullopt : std::optional(out);
  }
  if (policy.valid_values().empty()) return asked;
  return policy.valid_values().find_if([&asked](const auto& value) { return asked <= or_zero(value); });
}

}  // namespace

std::optional<Amounts> consumed_capacity(ResourceList asked, resourcev1::Device device) {
  for (const auto& [name, amount] : asked)
    if (!device.capacity().contains(name)) return std::nullopt;
  Amounts out;
  for (const auto& [name, capacity] : device.capacity()) {
    const Quantity whole = or_zero(capacity.value());
    const auto policy = capacity.request_policy();
    const auto amount =
        asked.contains(name) ? by_policy(or_zero(asked[name]), policy) : policy.default_().value_or(whole);
    if (!amount || *amount > whole) return std::nullopt;
    out[std::string(name)] = *amount;
  }
  return out;
}

bool has_capacity_left(resourcev1::Device device, const Amounts& wanted, const Amounts& used) {
  return std::all_of(wanted.begin(), wanted.end(), [&](const auto& amount) {
    const auto capacity = device.capacity()[amount.first];
    const auto taken = used.find(amount.first);
    const Quantity sum = taken == used.end() ? amount.second : amount.second + taken->second;
    return capacity && sum <= or_zero(capacity.value());
  });
}

}  // namespace mk::scheduler
