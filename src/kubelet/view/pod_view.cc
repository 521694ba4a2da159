#include "view/pod_view.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/restarts.h"

namespace mk::kubelet {

std::vector<ContainerRef> init_containers(corev1::Pod pod) {
  std::vector<ContainerRef> out;
  for (const auto spec : pod.spec().init_containers())
    out.push_back({spec, api::is_sidecar(spec) ? ContainerKind::kSidecar : ContainerKind::kInit});
  return out;
}

std::vector<ContainerRef> regular_containers(corev1::Pod pod) {
  std::vector<ContainerRef> out;
  for (const auto spec : pod.spec().containers()) out.push_back({spec, ContainerKind::kRegular});
  return out;
}

std::vector<ContainerRef> all_containers(corev1::Pod pod) {
  auto out = init_containers(pod);
  for (const auto spec : pod.spec().containers()) out.push_back({spec, ContainerKind::kRegular});
  for (const auto spec : pod.spec().ephemeral_containers())
    out.push_back({corev1::Container(spec.as_value()), ContainerKind::kEphemeral});
  return out;
}

corev1::Container find_container_spec(corev1::Pod pod, std::string_view name) {
  for (const auto& container : all_containers(pod))
    if (container.name() == name) return container.spec;
  return {};
}

bool is_sidecar(corev1::Pod pod, std::string_view name) {
  for (const auto& container : init_containers(pod))
    if (container.name() == name) return container.kind == ContainerKind::kSidecar;
  return false;
}

corev1::ContainerStatus reported_status(corev1::PodStatus status, std::string_view name) {
  for (const auto list :
       {status.init_container_statuses(), status.container_statuses(), status.ephemeral_container_statuses()})
    for (const auto each : list)
      if (each.name() == name) return each;
  return {};
}

std::map<std::string_view, corev1::ContainerStatus> reported_statuses(corev1::PodStatus status) {
  std::map<std::string_view, corev1::ContainerStatus> out;
  for (const auto list :
       {status.init_container_statuses(), status.container_statuses(), status.ephemeral_container_statuses()})
    for (const auto each : list) out.emplace(each.name(), each);
  return out;
}

bool restarts_after(corev1::Pod pod, const ContainerRef& container, int exit_code) {
  if (container.kind == ContainerKind::kEphemeral) return false;
  if (container.kind == ContainerKind::kSidecar) return true;
  if (container.kind == ContainerKind::kInit && exit_code == 0)
    return static_cast<bool>(api::restart_rule(container.spec, exit_code));
  return api::restarts_after(pod, container.spec, exit_code);
}

bool wants_recursive_read_only(corev1::VolumeMount mount) {
  const auto wish = mount.recursive_read_only();
  return wish == corev1::RecursiveReadOnlyMode::kEnabled ||
         wish == corev1::RecursiveReadOnlyMode::kIfPossible;
}

bool host_network(corev1::Pod pod) {
  return pod.spec().host_network();
}

std::chrono::seconds grace_period(corev1::Pod pod) {
  const auto wanted = pod.spec().termination_grace_period_seconds().value_or(30);
  return bounded_seconds(pod.metadata().deletion_grace_period_seconds().value_or(wanted));
}

std::chrono::seconds bounded_seconds(std::int64_t seconds) {
  return std::chrono::seconds(std::clamp<std::int64_t>(seconds, 0, INT32_MAX));
}

std::string pod_key(corev1::Pod pod) {
  return fmt::format("{}/{}", pod.metadata().ns(), pod.metadata().name());
}

std::string full_name(corev1::Pod pod) {
  return fmt::format("{}_{}({})", pod.metadata().name(), pod.metadata().ns(), pod.metadata().uid());
}

std::string_view service_account_of(corev1::Pod pod) {
  return non_empty_or(pod.spec().service_account_name(), "default");
}

}  // namespace mk::kubelet
