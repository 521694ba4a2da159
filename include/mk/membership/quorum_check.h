#pragma once

#include <cstdint>
#include <vector>

#include "mk/apiserver/servers.h"

namespace mk::membership {

// Fails unless a majority of the voters other than `id` votes and stores entries, and one of those is no
// witness. kServiceUnavailable: that may change without a new member.
Result<void> check_quorum_without(const std::vector<apiserver::ServerInfo>& servers, std::uint64_t id);

}  // namespace mk::membership
