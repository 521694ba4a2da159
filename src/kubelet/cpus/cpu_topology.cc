#include "cpus/cpu_topology.h"

#include <algorithm>

#include "mk/base/files.h"
#include "mk/base/result.h"
#include "mk/base/strings.h"

namespace mk::kubelet {
namespace {

constexpr std::size_t kCoreLevel = 2;

std::size_t count_in(const CpuSet& group, const CpuSet& available) {
  std::size_t out = 0;
  for (const int cpu : group) out += available.count(cpu);
  return out;
}

CpuSet read_cpu_list(const std::string& path) {
  return parse_cpu_set(read_file(path).value_or("")).value_or(CpuSet());
}

// Moves the CPUs of `group` that no earlier group has out of `left`, as a new group.
void add_group(std::vector<CpuSet>& groups, CpuSet group, CpuSet& left) {
  std::erase_if(group, [&left](int cpu) { return left.erase(cpu) == 0; });
  if (!group.empty()) groups.push_back(std::move(group));
}

}  // namespace

CpuTopology::CpuTopology(std::vector<CpuSet> sockets, std::vector<CpuSet> numa_nodes,
                         std::vector<CpuSet> cores)
    : levels_{std::move(sockets), std::move(numa_nodes), std::move(cores)} {
  if (levels_[1].size() < levels_[0].size()) levels_[0].swap(levels_[1]);
  for (const CpuSet& core : levels_[kCoreLevel]) all_.insert(core.begin(), core.end());
}

CpuTopology CpuTopology::read(const std::string& system) {
  const CpuSet online = read_cpu_list(system + "/cpu/online");
  std::vector<CpuSet> sockets, numa_nodes, cores;
  CpuSet without_socket = online, without_node = online, without_core = online;
  for (const int cpu : online) {
    const std::string folder = system + "/cpu/cpu" + std::to_string(cpu) + "/topology/";
    add_group(sockets, read_cpu_list(folder + "core_siblings_list"), without_socket);
    CpuSet threads = read_cpu_list(folder + "thread_siblings_list");
    threads.insert(cpu);
    add_group(cores, std::move(threads), without_core);
  }
  for (const int node : read_cpu_list(system + "/node/online"))
    add_group(numa_nodes, read_cpu_list(system + "/node/node" + std::to_string(node) + "/cpulist"),
              without_node);
  add_group(sockets, online, without_socket);
  add_group(numa_nodes, online, without_node);
  return {std::move(sockets), std::move(numa_nodes), std::move(cores)};
}

std::size_t CpuTopology::threads_per_core() const {
  return levels_[kCoreLevel].empty() ? 1 : all_.size() / levels_[kCoreLevel].size();
}

CpuSet CpuTopology::whole_cores(const CpuSet& cpus) const {
  CpuSet out;
  for (const CpuSet& core : levels_[kCoreLevel])
    if (count_in(core, cpus) == core.size()) out.insert(core.begin(), core.end());
  return out;
}

const CpuSet* CpuTopology::next_group(std::size_t level, const CpuSet& available, std::size_t count,
                                      bool whole) const {
  const CpuSet* best = nullptr;
  std::vector<std::size_t> best_rank;
  for (const CpuSet& group : levels_[level]) {
    const std::size_t free = count_in(group, available);
    if (free == 0 || (whole && (free != group.size() || free > count))) continue;
    // For the group and each one around it: how much is free, then its position.
    std::vector<std::size_t> rank;
    for (std::size_t outer = 0; outer <= level; ++outer) {
      const auto& groups = levels_[outer];
      for (std::size_t i = 0; i < groups.size(); ++i)
        if (groups[i].contains(*group.begin())) rank.insert(rank.end(), {count_in(groups[i], available), i});
    }
    if (best == nullptr || rank < best_rank) best = &group, best_rank = std::move(rank);
  }
  return best;
}

CpuSet CpuTopology::take(CpuSet available, std::size_t count) const {
  CpuSet out;
  const auto take_from = [&](const CpuSet& group) {
    for (const int cpu : group)
      if (out.size() < count && available.erase(cpu) != 0) out.insert(cpu);
  };
  for (std::size_t level = 0; level <= kCoreLevel; ++level)
    while (const CpuSet* group = next_group(level, available, count - out.size(), true)) take_from(*group);
  while (out.size() < count) {
    const CpuSet* core = next_group(kCoreLevel, available, 0, false);
    MK_ASSERT(core != nullptr);
    take_from(*core);
  }
  return out;
}

}  // namespace mk::kubelet
