#pragma once

#include <cstdint>
#include <string>

// On a full disk, an ended pod keeps only the last lines of each run. `logs` is the pod's directory of logs.
// Both functions block.
namespace mk::kubelet {

std::int64_t bytes_beyond_tails(const std::string& logs);
void cut_to_tails(const std::string& logs);  // It needs no free space.

}  // namespace mk::kubelet
