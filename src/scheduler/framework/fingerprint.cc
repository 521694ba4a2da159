// Tells whether an update of a placed pod matters to the scheduler.
#include "framework/types.h"
#include "mk/api/editors/corev1.h"

namespace mk::scheduler {

std::uint64_t fingerprint_of(const api::Object& object) {
  const corev1::Pod pod(object);
  std::uint64_t hash = (object.deleting() ? 1 : 0) + (is_resize_infeasible(pod) ? 2 : 0);
  const auto mix = [&hash](std::string_view text) {
    hash = hash * 0x9e3779b97f4a7c15ULL + std::hash<std::string_view>()(text);
  };
  mix(pod.metadata().labels().json());
  mix(pod.metadata().owner_references().json());
  api::Draft unbound(pod.spec());
  unbound.node_name().erase();
  mix(unbound.json());
  const auto mix_resources = [&mix](auto status) {
    if (!status.resources() && !status.allocated_resources()) return;
    mix(status.resources().json());
    mix(status.allocated_resources().json());
  };
  mix_resources(pod.status());
  for (const auto status : pod.status().container_statuses()) mix_resources(status);
  for (const auto status : pod.status().init_container_statuses()) mix_resources(status);
  return hash;
}

}  // namespace mk::scheduler
