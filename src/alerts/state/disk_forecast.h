#pragma once

#include <optional>

#include "state/ledger.h"

namespace mk::alerts {

struct DiskSpace {
  std::int64_t capacity = 0, available = 0;  // bytes
};

// Adds a sample to the machine's history. The ledger changes only if the free space or the forecast has.
void record_disk(Ledger& ledger, const std::string& machine, DiskSpace space, std::int64_t now);

// The seconds until 95 % of the disk are used and the kubelet evicts pods, if that is near. The free space
// must have shrunk in several periods in a row, so one large download gives no forecast.
std::optional<std::int64_t> seconds_until_full(const DiskHistory& history, std::int64_t now);

}  // namespace mk::alerts
