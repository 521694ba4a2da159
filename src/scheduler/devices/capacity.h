#pragma once

#include <optional>

#include "devices/pools.h"

namespace mk::scheduler {

// How much of each of a device's capacities a request takes, by the device's policies: asked for or not,
// rounded up to what can be had. nullopt: the device has not that much to give, whoever else uses it. Pure.
std::optional<Amounts> consumed_capacity(ResourceList asked, resourcev1::Device device);

// Is `wanted` left of the device, of which `used` is taken? Pure.
bool has_capacity_left(resourcev1::Device device, const Amounts& wanted, const Amounts& used);

}  // namespace mk::scheduler
