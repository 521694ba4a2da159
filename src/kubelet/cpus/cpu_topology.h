#pragma once

#include <array>
#include <cstddef>
#include <string>
#include <vector>

#include "cpus/cpu_set.h"

namespace mk::kubelet {

// How the node's online CPUs are grouped.
class CpuTopology {
 public:
  // Each argument partitions the same CPUs.
  CpuTopology(std::vector<CpuSet> sockets, std::vector<CpuSet> numa_nodes, std::vector<CpuSet> cores);
  // Reads sysfs below `system`. A grouping that the kernel does not report is one group, or one for each CPU
  // in the case of cores. Blocking.
  static CpuTopology read(const std::string& system = "/sys/devices/system");

  const CpuSet& all() const { return all_; }
  std::size_t threads_per_core() const;
  // The CPUs of `cpus` whose sibling threads are all in `cpus` too.
  CpuSet whole_cores(const CpuSet& cpus) const;
  // Chooses `count` of `available`, which must have as many: whole sockets and NUMA nodes first, then whole
  // cores, then threads. Groups that are partly in use fill up first, so that whole ones remain.
  CpuSet take(CpuSet available, std::size_t count) const;

 private:
  // The group of `level` to take from next: the whole of it if `whole` and it has at most `count` CPUs.
  const CpuSet* next_group(std::size_t level, const CpuSet& available, std::size_t count, bool whole) const;

  std::array<std::vector<CpuSet>, 3> levels_;  // from the largest groups down to cores
  CpuSet all_;
};

}  // namespace mk::kubelet
