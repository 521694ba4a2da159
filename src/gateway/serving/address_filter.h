#pragma once

#include <optional>
#include <vector>

#include "mk/base/ip_set.h"
#include "mk/base/result.h"
#include "mk/base/unique_fd.h"

namespace mk::gateway {

// Makes the kernel drop the socket's packets, except those to `published`, those from or to `cluster`, and
// those of this machine. The filter belongs to the socket, so it also holds without mk and without iptables.
// With `only_for`, a packet must also come from these ranges, from `cluster` or from this machine.
Result<void> limit_addresses(const UniqueFd& socket, const IpSet& published,
                             const std::vector<IpRange>& cluster,
                             const std::optional<std::vector<IpRange>>& only_for = {});

}  // namespace mk::gateway
