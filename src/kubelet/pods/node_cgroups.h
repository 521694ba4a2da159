#pragma once

#include "mk/rt/event.h"
#include "pods/pod_manager.h"
#include "settings/settings.h"

namespace mk::kubelet {

// The limits of "kubepods", the cgroup of all pods, on a node that can have `max_pids` processes.
LinuxResources limits_of_all_pods(const KubeletSettings& settings, const NodeCapacity& capacity,
                                  std::int64_t max_pids);

// Keeps the cgroup settings current that depend on more than one pod: the limits of all pods together, the
// CPU weights of the QoS classes, and the cpusets of containers under the static CPU policy.
class NodeCgroups {
 public:
  // `context` and `pods` outlive it.
  NodeCgroups(PodContext& context, const PodManager& pods, LinuxResources all_pods);
  rt::Task<> run();

 private:
  rt::Task<Result<void>> sync_groups();
  rt::Task<Result<void>> sync_group(std::string cgroup, LinuxResources resources);
  rt::Task<Result<void>> sync_cpusets();

  PodContext& context_;
  const PodManager& pods_;
  const LinuxResources all_pods_;
  std::map<std::string, std::int64_t> applied_shares_;  // by cgroup
  rt::Event changed_;
  bool dirty_ = true;
};

}  // namespace mk::kubelet
