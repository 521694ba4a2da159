#include "stats/usage_history.h"

#include <fmt/format.h>

namespace mk::kubelet {

void UsageHistory::add(rt::WallTime at, const NodeUsage& usage) {
  // A clock that was corrected would draw one line over another.
  if (!looks_.empty() && at < looks_.back().at) clear();
  std::int64_t written = 0;
  for (const auto& disk : usage.usage.disks) written += disk.written_bytes;
  looks_.push_back({at, usage.usage.cpu_ns, usage.usage.working_set, usage.files.used, written});
  while (looks_.front().at < at - kKept) looks_.pop_front();
}

std::string UsageHistory::json() const {
  std::string out = R"({"metrics":["container_cpu_usage_seconds_total","container_memory_working_set_bytes",)"
                    R"("container_fs_usage_bytes","container_fs_writes_bytes_total"],"samples":[)";
  for (const Look& look : looks_)
    out += fmt::format("{}[{},{:.3f},{},{},{}]", &look == &looks_.front() ? "" : ",",
                       rt::unix_seconds(look.at), static_cast<double>(look.cpu_ns) / 1e9, look.working_set,
                       look.disk_used, look.disk_written);
  return out + "]}";
}

}  // namespace mk::kubelet
