#include "cpus/cpu_set.h"

#include "mk/base/strings.h"

namespace mk::kubelet {

std::optional<CpuSet> parse_cpu_set(std::string_view text) {
  constexpr std::int64_t kLastCpu = 8191;
  CpuSet out;
  if (trim(text).empty()) return out;
  for (const auto range : split(text, ',')) {
    const auto dash = range.find('-');
    const auto first = parse_int(trim(range.substr(0, dash)));
    const auto last = dash == std::string_view::npos ? first : parse_int(trim(range.substr(dash + 1)));
    if (!first || !last || *first > *last || *last > kLastCpu) return std::nullopt;
    for (auto cpu = *first; cpu <= *last; ++cpu) out.insert(static_cast<int>(cpu));
  }
  return out;
}

std::string format_cpu_set(const CpuSet& cpus) {
  std::string out;
  for (const int cpu : cpus) {
    if (!cpus.contains(cpu - 1))
      out += (out.empty() ? "" : ",") + std::to_string(cpu);
    else if (!cpus.contains(cpu + 1))
      out += "-" + std::to_string(cpu);
  }
  return out;
}

CpuSet without_cpus(CpuSet cpus, const CpuSet& removed) {
  for (const int cpu : removed) cpus.erase(cpu);
  return cpus;
}

}  // namespace mk::kubelet
