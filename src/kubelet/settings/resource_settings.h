#pragma once

#include <functional>
#include <map>
#include <string>

#include "settings/settings.h"

namespace mk::kubelet {

using FlagValues = std::map<std::string, std::string, std::less<>>;

// Reads the flags for the CPU manager, swap, OOM kills and the enforcement of limits. `out` must have its
// reservations already. A value that cannot be applied adds a note and is no error, because earlier releases
// started with any value of these flags.
void read_resource_settings(const FlagValues& flags, KubeletSettings& out);

}  // namespace mk::kubelet
