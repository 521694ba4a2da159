#include "cpus/cpu_assignments.h"

#include <fmt/core.h>

#include <algorithm>

#include "view/resources.h"

namespace mk::kubelet {
namespace {

std::size_t exclusive_count(corev1::Pod pod, corev1::Container container) {
  if (qos_class(pod) != QosClass::kGuaranteed || has_fields(pod.spec().resources())) return 0;
  const std::int64_t milli = amount_in(container.resources().limits(), "cpu");
  return milli % 1000 == 0 ? static_cast<std::size_t>(std::min<std::int64_t>(milli / 1000, INT32_MAX)) : 0;
}

}  // namespace

Result<CpuAssignments> CpuAssignments::make(CpuTopology topology, StaticCpuPolicy policy) {
  const std::string online = format_cpu_set(topology.all());
  if (policy.reserved_count > topology.all().size())
    return Error(Reason::kInvalid, fmt::format("{} CPUs are reserved, but the online CPUs are {}",
                                               policy.reserved_count, online));
  if (policy.reserved.empty()) policy.reserved = topology.take(topology.all(), policy.reserved_count);
  if (!without_cpus(policy.reserved, topology.all()).empty())
    return Error(Reason::kInvalid, fmt::format("the CPUs {} are reserved, but the online CPUs are {}",
                                               format_cpu_set(policy.reserved), online));
  MK_ASSERT(!policy.reserved.empty());
  return CpuAssignments(std::move(topology), std::move(policy));
}

CpuSet CpuAssignments::unassigned(const std::string& except_pod) const {
  CpuSet out = allocatable();
  for (const auto& [uid, containers] : pods_)
    for (const auto& [name, cpus] : containers)
      if (uid != except_pod) out = without_cpus(std::move(out), cpus);
  return out;
}

void CpuAssignments::adopt(const std::string& pod_uid, const std::string& container, const CpuSet& cpus) {
  if (!cpus.empty() && without_cpus(cpus, unassigned(pod_uid)).empty()) pods_[pod_uid][container] = cpus;
}

std::optional<CpuRefusal> CpuAssignments::check(std::size_t wanted, std::size_t available) const {
  const std::size_t threads = topology_.threads_per_core();
  if (policy_.full_cores_only && wanted % threads != 0)
    return CpuRefusal{"SMTAlignmentError",
                      fmt::format("SMT Alignment Error: requested {} cpus not multiple cpus per core = {}",
                                  wanted, threads)};
  if (wanted <= available) return std::nullopt;
  if (policy_.full_cores_only)
    return CpuRefusal{
        "SMTAlignmentError",
        fmt::format("SMT Alignment Error: not enough free physical CPUs: available physical CPUs = {}, "
                    "requested CPUs = {}, CPUs per core = {}",
                    available, wanted, threads)};
  return CpuRefusal{
      "UnexpectedAdmissionError",
      fmt::format("Allocate failed due to not enough cpus available to satisfy request: requested={}, "
                  "available={}, which is unexpected",
                  wanted, available)};
}

std::optional<CpuRefusal> CpuAssignments::assign(corev1::Pod pod) {
  const std::string uid(pod.metadata().uid());
  CpuSet free = policy_.full_cores_only ? topology_.whole_cores(unassigned()) : unassigned();
  const auto containers = all_containers(pod);
  // Init containers end before the next container starts, so they share CPUs with all that follow them.
  CpuSet of_init, of_later;
  for (const auto& container : containers)
    if (container.kind != ContainerKind::kInit) of_later.merge(exclusive(uid, std::string(container.name())));
  const CpuSet adopted = of_later;
  ByContainer assigned;
  for (const auto& container : containers) {
    const std::size_t count = exclusive_count(pod, container.spec);
    if (count == 0) continue;
    const bool is_init = container.kind == ContainerKind::kInit;
    const std::string name(container.name());
    CpuSet cpus = exclusive(uid, name);
    if (cpus.size() != count) {
      CpuSet reusable = of_init;
      if (is_init) reusable.insert(of_later.begin(), of_later.end());
      if (auto refusal = check(count, reusable.size() + free.size())) return refusal;
      cpus = topology_.take(reusable, std::min(count, reusable.size()));
      cpus.merge(topology_.take(free, count - cpus.size()));
      free = without_cpus(std::move(free), cpus);
    }
    if (is_init) {
      of_init.merge(without_cpus(cpus, adopted));
    } else {
      of_init = without_cpus(std::move(of_init), cpus);
      of_later = without_cpus(std::move(of_later), cpus);
    }
    assigned[name] = std::move(cpus);
  }
  release(uid);
  if (!assigned.empty()) pods_[uid] = std::move(assigned);
  return std::nullopt;
}

CpuSet CpuAssignments::exclusive(const std::string& pod_uid, const std::string& container) const {
  const auto pod = pods_.find(pod_uid);
  return pod == pods_.end() || !pod->second.contains(container) ? CpuSet() : pod->second.at(container);
}

CpuSet CpuAssignments::cpus_of(const std::string& pod_uid, const std::string& container) const {
  if (CpuSet own = exclusive(pod_uid, container); !own.empty()) return own;
  CpuSet shared = unassigned();
  // An empty cpuset would mean all CPUs, so the reserved ones are the last resort of a strict reservation.
  if (!policy_.strict_reservation || shared.empty())
    shared.insert(policy_.reserved.begin(), policy_.reserved.end());
  return shared;
}

}  // namespace mk::kubelet
