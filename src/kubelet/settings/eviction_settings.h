#pragma once

#include "settings/flag_table.h"

// The readers and reporters of the eviction thresholds, in the order of the table.
namespace mk::kubelet {

// The disk's thresholds are those of k3s. Unlike k3s, mk also evicts for memory, because an OOM kill or
// thrashing on a server also stops the API: below 100Mi, or below a tenth of a smaller machine's `memory`.
std::string default_hard_thresholds(std::int64_t memory);
inline constexpr const char* kDefaultMinimumReclaim = "nodefs.available=10%,imagefs.available=10%";

Result<void> read_hard_thresholds(const GivenFlag& given, KubeletSettings& out);
Result<void> read_soft_thresholds(const GivenFlag& given, KubeletSettings& out);
Result<void> read_soft_graces(const GivenFlag& given, KubeletSettings& out);
Result<void> read_reclaims(const GivenFlag& given, KubeletSettings& out);

api::Json report_hard_thresholds(const KubeletSettings& settings);
api::Json report_soft_thresholds(const KubeletSettings& settings);
api::Json report_soft_graces(const KubeletSettings& settings);
api::Json report_reclaims(const KubeletSettings& settings);

}  // namespace mk::kubelet
