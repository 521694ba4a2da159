#pragma once

#include <string>
#include <vector>

#include "mk/runtime/runtime.h"

namespace mk::runtime {

struct FileSystemUsage {
  std::int64_t capacity = 0, available = 0, inodes = 0, inodes_free = 0;
  std::string device;     // "/dev/sda1"
  std::int64_t used = 0;  // without the blocks that are reserved for root
};

struct ThreadCount {
  std::int64_t now = 0, limit = 0;
};

struct NodeUsage {
  Usage usage;
  std::int64_t memory_total = 0, swap_free = 0;
  FileSystemUsage files;  // where pods and images are
  rt::WallTime booted_at;
  std::vector<InterfaceUsage> interfaces;  // without those of pods
  std::optional<ThreadCount> threads;
};

// Of the whole machine, from /proc. Blocking for a moment.
NodeUsage read_node_usage(const std::string& data_dir);
std::optional<ThreadCount> read_thread_count();
// From the files "cpu", "memory" and "io" with this prefix and suffix.
void read_stalls(const std::string& prefix, const char* suffix, Usage& out);
// The parts that read_node_usage() is made of; pure.
void add_cpu_times(std::string_view proc_stat, std::int64_t ticks_per_second, Usage& out);
Usage memory_of(std::string_view meminfo, std::int64_t& total);
std::optional<Stalls> stalls_of(std::string_view pressure);
std::vector<InterfaceUsage> interfaces_of(std::string_view net_dev);  // without the loopback
// Of one device ("/dev/sda1"), what went to and from it since the machine started; empty: the kernel does not
// count.
std::vector<DiskTraffic> traffic_of(std::string_view diskstats, const std::string& device);

}  // namespace mk::runtime
