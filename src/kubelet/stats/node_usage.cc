#include "stats/node_usage.h"

#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>

#include "files/block_device.h"
#include "machine/meminfo.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"

namespace mk::kubelet {

// user nice system idle iowait irq softirq steal: all but idle and iowait.
std::int64_t cpu_ns_of(std::string_view proc_stat, std::int64_t ticks_per_second) {
  const auto line = proc_stat.substr(0, proc_stat.find('\n'));
  std::int64_t ticks = 0;
  int index = -1;
  for (const auto field : split(line, ' ')) {
    if (field.empty()) continue;
    if (++index > 0 && index <= 8 && index != 4 && index != 5) ticks += parse_int(field).value_or(0);
  }
  return ticks * (1'000'000'000 / std::max<std::int64_t>(1, ticks_per_second));
}

Usage memory_of(std::string_view meminfo, std::int64_t& total) {
  Usage out;
  total = meminfo_bytes(meminfo, "MemTotal");
  // Like the root cgroup, this counts anonymous and file pages, but not the kernel's own memory such as slab.
  out.memory = 0;
  for (const char* field : {"AnonPages", "Cached", "Buffers", "SwapCached"})
    out.memory += meminfo_bytes(meminfo, field);
  out.working_set = std::max<std::int64_t>(0, out.memory - meminfo_bytes(meminfo, "Inactive(file)"));
  out.rss = meminfo_bytes(meminfo, "AnonPages");
  return out;
}

// major minor name reads merged sectors ms writes merged sectors ...
std::vector<DiskTraffic> traffic_of(std::string_view diskstats, const std::string& device) {
  constexpr std::int64_t kSector = 512;  // whatever the device has
  for (const auto line : split(diskstats, '\n')) {
    std::vector<std::string_view> fields;
    for (const auto field : split(line, ' '))
      if (!field.empty()) fields.push_back(field);
    if (fields.size() < 10 || "/dev/" + std::string(fields[2]) != device) continue;
    const auto number = [&fields](std::size_t index) { return parse_int(fields[index]).value_or(0); };
    DiskTraffic out;
    out.device = device;
    out.reads = number(3), out.read_bytes = number(5) * kSector;
    out.writes = number(7), out.written_bytes = number(9) * kSector;
    return {out};
  }
  return {};
}

NodeUsage read_node_usage(const std::string& data_dir) {
  NodeUsage out;
  out.usage = memory_of(read_file("/proc/meminfo").value_or(""), out.memory_total);
  out.usage.cpu_ns = cpu_ns_of(read_file("/proc/stat").value_or(""), ::sysconf(_SC_CLK_TCK));
  struct statvfs files;
  if (::statvfs(data_dir.c_str(), &files) == 0) {
    const auto block = static_cast<std::int64_t>(files.f_frsize);
    out.files = {static_cast<std::int64_t>(files.f_blocks) * block,
                 static_cast<std::int64_t>(files.f_bavail) * block, static_cast<std::int64_t>(files.f_files),
                 static_cast<std::int64_t>(files.f_favail), device_of(data_dir)};
    out.usage.disks = traffic_of(read_file("/proc/diskstats").value_or(""), out.files.device);
  }
  return out;
}

}  // namespace mk::kubelet
