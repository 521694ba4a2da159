#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace mk::kubelet {

// The numbers of logical CPUs.
using CpuSet = std::set<int>;

// Reads the kernel's list format, "0-3,8". Returns nullopt for malformed text and for numbers above 8191,
// the most that Linux supports.
std::optional<CpuSet> parse_cpu_set(std::string_view text);
std::string format_cpu_set(const CpuSet& cpus);

CpuSet without_cpus(CpuSet cpus, const CpuSet& removed);

}  // namespace mk::kubelet
