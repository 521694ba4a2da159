#pragma once

#include <map>
#include <optional>
#include <string>

#include "cpus/cpu_topology.h"
#include "mk/base/result.h"
#include "view/pod_view.h"

namespace mk::kubelet {

// A container's annotation with its exclusive CPUs. The next kubelet recovers the assignments from it.
inline constexpr const char* kExclusiveCpusAnnotation = "mk.io/exclusive-cpus";

struct StaticCpuPolicy {
  CpuSet reserved;                  // never exclusive; empty: `reserved_count` CPUs are chosen
  std::size_t reserved_count = 0;   // at least 1
  bool full_cores_only = false;     // full-pcpus-only
  bool strict_reservation = false;  // strict-cpu-reservation: no container runs on reserved CPUs
};

// Why a pod gets no exclusive CPUs, as the reason and message of its status.
struct CpuRefusal {
  std::string reason, message;
};

// The CPU manager's static policy: a container of a Guaranteed pod that requests whole CPUs has them for
// itself, and all other containers share the rest. Pure bookkeeping.
class CpuAssignments {
 public:
  // kInvalid: the node does not have the reserved CPUs.
  static Result<CpuAssignments> make(CpuTopology topology, StaticCpuPolicy policy);

  // Records what a container got from an earlier kubelet, unless those CPUs are reserved or taken now.
  void adopt(const std::string& pod_uid, const std::string& container, const CpuSet& cpus);
  // Assigns CPUs to all containers of the pod that lack them, or to none.
  std::optional<CpuRefusal> assign(corev1::Pod pod);
  void release(const std::string& pod_uid) { pods_.erase(pod_uid); }

  bool has_exclusive(const std::string& pod_uid) const { return pods_.contains(pod_uid); }
  CpuSet exclusive(const std::string& pod_uid, const std::string& container) const;  // empty: it shares
  CpuSet cpus_of(const std::string& pod_uid, const std::string& container) const;    // never empty
  CpuSet allocatable() const { return without_cpus(topology_.all(), policy_.reserved); }

 private:
  using ByContainer = std::map<std::string, CpuSet>;
  CpuAssignments(CpuTopology topology, StaticCpuPolicy policy)
      : topology_(std::move(topology)), policy_(std::move(policy)) {}
  CpuSet unassigned(const std::string& except_pod = "") const;  // without the reserved ones
  std::optional<CpuRefusal> check(std::size_t wanted, std::size_t available) const;

  CpuTopology topology_;
  StaticCpuPolicy policy_;
  std::map<std::string, ByContainer> pods_;  // by uid
};

}  // namespace mk::kubelet
