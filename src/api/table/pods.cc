#include <fmt/format.h>

#include <algorithm>

#include "mk/api/views/corev1.h"
#include "table/cells.h"

namespace mk::api {
namespace {

// What the STATUS and RESTARTS columns say of a pod.
struct PodSummary {
  std::string status;
  int ready = 0, containers = 0;
  std::int64_t restarts = 0;
  std::string last_restart;  // RFC 3339, "" when never
};

// An init container that restarts always: a sidecar, counted with the main containers.
bool sidecar(corev1::Container spec) {
  return spec.restart_policy() == corev1::ContainerRestartPolicy::kAlways;
}

bool is_of_sidecar(corev1::Pod pod, corev1::ContainerStatus status) {
  return sidecar(pod.spec().init_containers().find_if(
      [&](corev1::Container each) { return each.name() == status.name(); }));
}

bool condition_true(corev1::Pod pod, std::string_view type) {
  for (const auto condition : pod.status().conditions()) {
    if (condition.type().text() == type) return condition.status() == corev1::ConditionStatus::kTrue;
  }
  return false;
}

void count_restarts(PodSummary& summary, corev1::ContainerStatus status) {
  summary.restarts += status.restart_count();
  const auto finished = status.last_state().terminated().finished_at();
  if (finished > summary.last_restart) summary.last_restart = finished;
}

std::string exit_text(corev1::ContainerStateTerminated terminated) {
  if (!terminated.reason().empty()) return std::string(terminated.reason());
  if (terminated.signal() != 0) return fmt::format("Signal:{}", terminated.signal());
  return fmt::format("ExitCode:{}", terminated.exit_code());
}

// Looks at init containers; true while they keep the pod from running (the status is theirs then).
bool summarize_init(corev1::Pod pod, PodSummary& summary) {
  std::size_t index = 0;
  for (const auto status : pod.status().init_container_statuses()) {
    const auto position = index++;
    count_restarts(summary, status);
    const auto terminated = status.state().terminated();
    if (terminated && terminated.exit_code() == 0) continue;
    if (status.started().is_true() && is_of_sidecar(pod, status)) {
      if (status.ready()) ++summary.ready;
      continue;
    }
    if (terminated) {
      summary.status = "Init:" + exit_text(terminated);
    } else if (const auto reason = status.state().waiting().reason();
               !reason.empty() && reason != "PodInitializing") {
      summary.status = "Init:" + std::string(reason);
    } else {
      summary.status = fmt::format("Init:{}/{}", position, pod.spec().init_containers().size());
    }
    return true;
  }
  return false;
}

void summarize_containers(corev1::Pod pod, PodSummary& summary) {
  bool running = false;
  std::string shown, failure;  // of the first container that has one
  // Once the pod is initialized, only its sidecars still count among the init containers.
  summary.restarts = 0;
  summary.last_restart.clear();
  for (const auto status : pod.status().init_container_statuses())
    if (is_of_sidecar(pod, status)) count_restarts(summary, status);
  for (const auto status : pod.status().container_statuses()) {
    count_restarts(summary, status);
    const auto state = status.state();
    if (const auto reason = state.waiting().reason(); !reason.empty()) {
      if (shown.empty()) shown = reason;
    } else if (const auto terminated = state.terminated()) {
      if (shown.empty()) shown = exit_text(terminated);
      if (failure.empty() && terminated.exit_code() != 0) failure = exit_text(terminated);
    } else if (status.ready() && state.running()) {
      running = true;
      ++summary.ready;
    }
  }
  if (!shown.empty()) summary.status = shown;
  // One completed container does not speak for others that still run or have failed.
  if (summary.status != "Completed") return;
  if (running && condition_true(pod, "Ready")) {
    summary.status = "Running";
  } else if (!failure.empty()) {
    summary.status = failure;
  } else if (running) {
    summary.status = "NotReady";
  }
}

PodSummary summarize(corev1::Pod pod) {
  PodSummary summary;
  const auto reason = pod.status().reason();
  const auto phase = pod.status().phase();
  summary.status = reason.empty() ? phase.text() : reason;
  summary.containers = static_cast<int>(pod.spec().containers().size());
  for (const auto container : pod.spec().init_containers()) summary.containers += sidecar(container) ? 1 : 0;
  for (const auto condition : pod.status().conditions()) {
    if (condition.type().text() == "PodScheduled" && condition.reason() == "SchedulingGated") {
      summary.status = "SchedulingGated";
    }
  }
  const bool initializing = summarize_init(pod, summary);
  if (!initializing || condition_true(pod, "Initialized")) summarize_containers(pod, summary);
  if (!pod.metadata().deletion_timestamp().empty()) {
    if (reason == "NodeLost")
      summary.status = "Unknown";
    else if (phase != corev1::PodPhase::kSucceeded && phase != corev1::PodPhase::kFailed)
      summary.status = "Terminating";
  }
  return summary;
}

std::string readiness_gates(corev1::Pod pod) {
  const auto gates = pod.spec().readiness_gates();
  if (gates.empty()) return "<none>";
  int met = 0;
  for (const auto gate : gates) met += condition_true(pod, gate.condition_type().text()) ? 1 : 0;
  return fmt::format("{}/{}", met, gates.size());
}

std::string restarts_text(const PodSummary& summary, std::int64_t now_seconds) {
  if (summary.restarts == 0 || summary.last_restart.empty()) return std::to_string(summary.restarts);
  return fmt::format("{} ({} ago)", summary.restarts, age(summary.last_restart, now_seconds));
}

JsonArray pod_cells(const Object& object, std::int64_t now_seconds) {
  const auto pod = view_of<corev1::Pod>(object);
  const auto summary = summarize(pod);
  const auto ips = pod.status().pod_ips();
  return {pod.metadata().name(),
          fmt::format("{}/{}", summary.ready, summary.containers),
          summary.status,
          restarts_text(summary, now_seconds),
          age(pod.metadata().creation_timestamp(), now_seconds),
          or_none(ips.empty() ? pod.status().pod_ip() : ips.front().ip()),
          or_none(pod.spec().node_name()),
          or_none(pod.status().nominated_node_name()),
          readiness_gates(pod)};
}

}  // namespace

void add_pod_printer(std::vector<Printer>& out) {
  out.push_back({"",
                 "Pod",
                 {name_column(), text_column("Ready"), text_column("Status"), text_column("Restarts"),
                  age_column(), text_column("IP", 1), text_column("Node", 1),
                  text_column("Nominated Node", 1), text_column("Readiness Gates", 1)},
                 nullptr,
                 pod_cells});
}

}  // namespace mk::api
