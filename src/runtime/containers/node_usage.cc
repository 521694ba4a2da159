#include "mk/runtime/node_usage.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "mk/base/disk_space.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/host/block_device.h"
#include "mk/host/meminfo.h"
#include "names/runtime.h"

namespace mk::runtime {
namespace {

std::optional<std::int64_t> number_after(std::string_view text, std::string_view mark) {
  const auto at = text.find(mark);
  if (at == std::string_view::npos) return std::nullopt;
  text.remove_prefix(at + mark.size());
  return parse_int(text.substr(0, text.find_first_of(" \n")));
}

}  // namespace

// The first line has the columns "cpu", user, nice, system, idle, iowait, irq, softirq and steal.
void add_cpu_times(std::string_view proc_stat, std::int64_t ticks_per_second, Usage& out) {
  const std::int64_t tick_ns = 1'000'000'000 / std::max<std::int64_t>(1, ticks_per_second);
  std::vector<std::int64_t> ns;
  for (const auto field : split(proc_stat.substr(0, proc_stat.find('\n')), ' '))
    if (!field.empty()) ns.push_back(parse_int(field).value_or(0) * tick_ns);
  ns.resize(9);
  out.user_ns = ns[1] + ns[2];
  out.system_ns = ns[3] + ns[6] + ns[7];
  out.cpu_ns = out.user_ns + out.system_ns + ns[8];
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
  out.cache = out.memory - out.rss;
  out.swap = meminfo_bytes(meminfo, "SwapTotal") - meminfo_bytes(meminfo, "SwapFree");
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

// some avg10=0.00 avg60=0.00 avg300=0.00 total=0
std::optional<Stalls> stalls_of(std::string_view pressure) {
  if (!pressure.starts_with("some ")) return std::nullopt;
  Stalls out;
  for (const auto line : split(pressure, '\n')) {
    const auto fields = split(line, ' ');
    if (fields.size() != 5) continue;
    const auto value = [&fields](std::size_t at) {
      return std::string(fields[at].substr(fields[at].find('=') + 1));
    };
    const auto average = [&value](std::size_t at) { return std::strtod(value(at).c_str(), nullptr); };
    (fields[0] == "some" ? out.some : out.full) = {average(1), average(2), average(3),
                                                   parse_int(value(4)).value_or(0)};
  }
  return out;
}

void read_stalls(const std::string& prefix, const char* suffix, Usage& out) {
  const auto read = [&](const char* name) {
    return stalls_of(read_file(prefix + name + suffix).value_or(""));
  };
  out.cpu_stalls = read("cpu");
  out.memory_stalls = read("memory");
  out.io_stalls = read("io");
}

std::vector<InterfaceUsage> interfaces_of(std::string_view net_dev) {
  std::vector<InterfaceUsage> out;
  for (const auto line : split(net_dev, '\n')) {
    const auto colon = line.find(':');
    const auto name = trim(line.substr(0, colon));
    if (colon == std::string_view::npos || name == "lo") continue;
    std::vector<std::int64_t> numbers;
    for (const auto field : split(line.substr(colon + 1), ' '))
      if (!field.empty()) numbers.push_back(parse_int(field).value_or(0));
    if (numbers.size() < 12) continue;
    const auto traffic = [&](std::size_t at) {
      return Traffic{numbers[at], numbers[at + 1], numbers[at + 2], numbers[at + 3]};
    };
    out.push_back({std::string(name), traffic(0), traffic(8)});
  }
  return out;
}

std::optional<ThreadCount> read_thread_count() {
  std::optional<std::int64_t> most;
  for (const char* path : {"/proc/sys/kernel/pid_max", "/proc/sys/kernel/threads-max"})
    if (const auto limit = parse_int(trim(read_file(path).value_or(""))))
      most = std::min(most.value_or(*limit), *limit);
  const auto threads = number_after(read_file("/proc/loadavg").value_or(""), "/");  // "running/all"
  if (!most || !threads) return std::nullopt;
  return ThreadCount{*threads, *most};
}

NodeUsage read_node_usage(const std::string& data_dir) {
  NodeUsage out;
  const std::string meminfo = read_file("/proc/meminfo").value_or("");
  out.usage = memory_of(meminfo, out.memory_total);
  out.swap_free = meminfo_bytes(meminfo, "SwapFree");
  const std::string vmstat = read_file("/proc/vmstat").value_or("");
  out.usage.page_faults = number_after(vmstat, "\npgfault ").value_or(-1);
  out.usage.major_page_faults = number_after(vmstat, "\npgmajfault ").value_or(-1);
  const std::string stat = read_file("/proc/stat").value_or("");
  add_cpu_times(stat, ::sysconf(_SC_CLK_TCK), out.usage);
  out.booted_at = rt::WallTime(std::chrono::seconds(number_after(stat, "\nbtime ").value_or(0)));
  read_stalls("/proc/pressure/", "", out.usage);
  out.interfaces = interfaces_of(read_file("/proc/net/dev").value_or(""));
  std::erase_if(out.interfaces, [](const InterfaceUsage& each) { return each.name.starts_with("veth"); });
  out.threads = read_thread_count();
  if (const auto disk = disk_space(data_dir); disk.ok()) {
    out.files = {disk->size,          disk->free, disk->inodes, std::min(disk->free_inodes, disk->inodes),
                 device_of(data_dir), disk->used};
    out.usage.disks = traffic_of(read_file("/proc/diskstats").value_or(""), out.files.device);
  }
  return out;
}

}  // namespace mk::runtime
