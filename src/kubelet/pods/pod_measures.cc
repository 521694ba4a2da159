#include "pods/pod_measures.h"

#include "mk/base/strings.h"
#include "view/pod_view.h"

namespace mk::kubelet {
namespace {

constexpr double kStartSeconds[] = {0.5, 1,  2,  3,   4,   5,   6,   8,   10,  20,
                                    30,  45, 60, 120, 180, 240, 300, 360, 480, 600};
constexpr Metric kStart{
    "kubelet_pod_start_duration_seconds", "histogram",
    "Duration in seconds from kubelet seeing a pod for the first time to the pod starting to run",
    kStartSeconds};
constexpr Metric kWorker{
    "kubelet_pod_worker_duration_seconds", "histogram",
    "Duration in seconds to sync a single pod. Broken down by operation type: create, update, or "
    "terminating",
    kRequestSeconds};
constexpr Metric kSandboxes{"kubelet_started_pods_total", "counter", "Cumulative number of pods started"};
constexpr Metric kSandboxErrors{"kubelet_started_pods_errors_total", "counter",
                                "Cumulative number of errors when starting pods"};
constexpr Metric kOwnUsers{"kubelet_started_user_namespaced_pods_total", "counter",
                           "Cumulative number of pods with user namespaces started"};
constexpr Metric kOwnUsersErrors{"kubelet_started_user_namespaced_pods_errors_total", "counter",
                                 "Cumulative number of errors when starting pods with user namespaces"};
constexpr Metric kContainers{"kubelet_started_containers_total", "counter",
                             "Cumulative number of containers started"};
constexpr Metric kContainerErrors{"kubelet_started_containers_errors_total", "counter",
                                  "Cumulative number of errors when starting containers"};
constexpr Metric kEnds{"kubelet_terminated_containers_total", "counter",
                       "Cumulative number of container terminations"};

bool has_own_users(corev1::Pod pod) {
  return !pod.spec().host_users().value_or(true);
}

std::string type_label(corev1::Pod pod, std::string_view name) {
  const char* type = "container";
  for (const auto& container : all_containers(pod)) {
    if (container.name() != name) continue;
    if (container.kind == ContainerKind::kEphemeral) type = "ephemeral_container";
    if (container.kind == ContainerKind::kInit || container.kind == ContainerKind::kSidecar)
      type = "init_container";
  }
  return metric_label("container_type", type);
}

}  // namespace

void PodMeasures::synced(rt::MonoTime began, bool ending) {
  if (metrics_ == nullptr) return;
  const char* operation = ending ? "terminating" : started_ ? "update" : "create";
  metrics_->observe(kWorker, metric_label("operation_type", operation), since(began));
}

void PodMeasures::sandbox(corev1::Pod pod, bool made) {
  if (metrics_ == nullptr) return;
  metrics_->add(kSandboxes);
  if (has_own_users(pod)) metrics_->add(kOwnUsers);
  if (made) return;
  metrics_->add(kSandboxErrors);
  if (has_own_users(pod)) metrics_->add(kOwnUsersErrors);
}

void PodMeasures::container(corev1::Pod pod, std::string_view name, std::string_view problem) {
  if (metrics_ == nullptr) return;
  const std::string type = type_label(pod, name);
  metrics_->add(kContainers, type);
  if (problem.empty()) return;
  metrics_->add(kContainerErrors, type + "," + metric_label("code", problem));
  if (has_own_users(pod)) metrics_->add(kOwnUsersErrors);
}

void PodMeasures::look(corev1::Pod pod, const PodSnapshot& now) {
  if (metrics_ == nullptr) return;
  for (const auto& status : now.containers) {
    if (status.state == ContainerState::kRunning && !std::exchange(started_, true))
      metrics_->observe(kStart, "", since(seen_));
    if (status.state != ContainerState::kExited || !ended_.insert(status.id).second) continue;
    const char* reason = status.oom_killed ? "OOMKilled" : status.exit_code == 0 ? "Completed" : "Error";
    metrics_->add(kEnds, type_label(pod, status.name) + "," +
                             metric_label("exit_code", std::to_string(status.exit_code)) + "," +
                             metric_label("reason", reason));
  }
}

void PodMeasures::adopt(const PodSnapshot& now) {
  started_ = true;
  for (const auto& status : now.containers)
    if (status.state == ContainerState::kExited) ended_.insert(status.id);
}

}  // namespace mk::kubelet
