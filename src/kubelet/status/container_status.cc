#include <algorithm>

#include "status/container_status.h"

namespace mk::kubelet {

namespace {

constexpr std::string_view kIdScheme = "mk://";

using StateEditor = api::Editor<corev1::ContainerState>;
using StatusEditor = api::Editor<corev1::ContainerStatus>;

constexpr int kLostExitCode = 137;

void set_terminated(StateEditor state, const ContainerStatus& status, const StatusInputs& in) {
  const auto out = state.terminated();
  const bool unknown = status.state == ContainerState::kUnknown;
  out.exit_code().set(unknown && status.exit_code == 0 ? kLostExitCode : status.exit_code);
  if (status.signal != 0) out.signal().set(status.signal);
  if (unknown)
    out.reason().set("ContainerStatusUnknown");
  else if (in.start_errors.count(status.id) != 0)
    out.reason().set("StartError");
  else if (status.oom_killed)
    out.reason().set("OOMKilled");
  else
    out.reason().set(status.exit_code == 0 ? "Completed" : "Error");
  if (const auto found = in.termination_messages.find(status.id);
      found != in.termination_messages.end() && !found->second.empty())
    out.message().set(found->second);
  out.started_at().set(rt::format_time(status.started_at));
  out.finished_at().set(rt::format_time(status.finished_at));
  out.container_id().set(std::string(kIdScheme) + status.id);
}

void set_waiting(StateEditor state, const ReasonMessage& why) {
  state.waiting().reason().set(why.reason);
  if (!why.message.empty()) state.waiting().message().set(why.message);
}

void set_lost(StateEditor state, std::string_view when) {
  const auto out = state.terminated();
  out.exit_code().set(kLostExitCode);
  out.reason().set("ContainerStatusUnknown");
  out.message().set("The container could not be located when the pod was " + std::string(when));
  out.started_at().set_null();
  out.finished_at().set_null();
}

ReasonMessage default_waiting(corev1::Pod pod, const StatusInputs& in) {
  return {pod.spec().init_containers().empty() ? "ContainerCreating" : "PodInitializing", in.sandbox_problem};
}

corev1::ContainerStateTerminated reported_end(corev1::ContainerStatus old) {
  return old.state().terminated() ? old.state().terminated() : old.last_state().terminated();
}

// What the API last saw end, for containers that the runtime no longer knows.
void set_remembered_end(StateEditor state, corev1::ContainerStatus old) {
  if (const auto end = reported_end(old)) {
    state.terminated().set(end);
  } else if (old.state().running()) {
    set_lost(state, "started again");
    state.terminated().container_id().set(old.container_id());
  }
}

const ContainerStatus* before(const ContainersByName& statuses, const ContainerStatus& current) {
  const ContainerStatus* out = nullptr;
  for (const auto* status : statuses.named(current.name)) {
    if (status->attempt >= current.attempt || !ended(*status)) continue;
    if (out == nullptr || status->attempt > out->attempt) out = status;
  }
  return out;
}

bool initialized(corev1::Pod pod) {
  if (pod.spec().init_containers().empty()) return true;
  return api::is_true(pod.status().conditions(), corev1::PodConditionType::kInitialized);
}

void set_absent(StatusEditor out, corev1::Pod pod, const ContainerRef& container, corev1::ContainerStatus old,
                const StatusInputs& in) {
  const auto end = reported_end(old);
  const bool lost = !end && old.state().running();
  // After a reboot, only the status says which image the container has last run.
  out.image_id().set(old.image_id());
  if (!old.image_id().empty()) out.image().set(old.image());
  out.restart_count().set(old.restart_count());
  out.ready().set(false);
  out.started().set(false);
  // The API server refuses a status in which a container that does not restart has left its terminated state.
  const bool runs_once = container.kind == ContainerKind::kEphemeral ||
                         (container.kind == ContainerKind::kInit && initialized(pod) &&
                          pod.spec().restart_policy().value_or(corev1::RestartPolicy::kAlways) !=
                              corev1::RestartPolicy::kAlways);
  const int exit_code = lost ? kLostExitCode : static_cast<int>(end.exit_code());
  // An init container that succeeded runs again in a new sandbox.
  const bool had_last_run = old && !old.state().waiting() &&
                            (container.kind != ContainerKind::kInit || exit_code != 0) &&
                            !restarts_after(pod, container, exit_code);
  if ((in.stopped || had_last_run || (runs_once && old.state().terminated())) && (end || lost)) {
    set_remembered_end(out.state(), old);
    out.container_id().set(old.container_id());
    return;
  }
  set_remembered_end(out.last_state(), old);
  const auto waiting = in.waiting.find(std::string(container.name()));
  if (in.stopped && container.kind == ContainerKind::kRegular && initialized(pod))
    set_lost(out.state(), "terminated");  // it never ran and never will
  else
    set_waiting(out.state(), waiting != in.waiting.end() ? waiting->second : default_waiting(pod, in));
}

void set_states(StatusEditor out, const ContainerStatus& status, const ContainerStatus* previous,
                corev1::ContainerStatus old, const StatusInputs& in) {
  const auto waiting = in.waiting.find(status.name);
  if (status.state == ContainerState::kRunning) {
    out.state().running().started_at().set(rt::format_time(status.started_at));
  } else if (waiting != in.waiting.end()) {
    set_waiting(out.state(), waiting->second);
    if (ended(status)) previous = &status;
  } else if (ended(status)) {
    set_terminated(out.state(), status, in);
  } else {
    set_waiting(out.state(), {"ContainerCreating", ""});
  }
  if (previous != nullptr)
    set_terminated(out.last_state(), *previous, in);
  else if (old.container_id() == std::string(kIdScheme) + status.id)
    out.last_state().set(old.last_state());
  else
    set_remembered_end(out.last_state(), old);
}

void set_present(StatusEditor out, const ContainerRef& container, const ContainerStatus& status,
                 const ContainerStatus* previous, corev1::ContainerStatus old, const StatusInputs& in) {
  set_states(out, status, previous, old, in);
  out.container_id().set(std::string(kIdScheme) + status.id);
  out.restart_count().set(status.attempt);
  const auto fits_api = [](std::int64_t id) { return id <= INT32_MAX; };
  if (!status.groups.empty() && fits_api(status.uid) && fits_api(status.gid) &&
      std::all_of(status.groups.begin(), status.groups.end(), fits_api)) {
    const auto user = out.user().linux_();
    user.uid().set(status.uid);
    user.gid().set(status.gid);
    for (const auto group : status.groups) user.supplemental_groups().append().set(group);
  }
  if (const auto image = in.images.find(status.image_id); image != in.images.end()) {
    out.image_id().set(image->second.id);
    if (!image->second.name.empty()) out.image().set(image->second.name);
  } else {
    out.image_id().set(status.image_id);
  }
  const bool started = status.state == ContainerState::kRunning && in.started.count(status.id) != 0;
  out.started().set(started);
  if (container.kind == ContainerKind::kInit)
    out.ready().set(ended(status) && status.exit_code == 0);
  else
    out.ready().set(container.kind != ContainerKind::kEphemeral && started && in.ready.count(status.id) != 0);
}

void set_mounts(StatusEditor out, corev1::Container container) {
  using enum corev1::RecursiveReadOnlyMode;
  for (const auto mount : container.volume_mounts()) {
    const auto shown = out.volume_mounts().append();
    shown.name().set(mount.name());
    shown.mount_path().set(mount.mount_path());
    if (!mount.read_only()) continue;
    shown.read_only().set(true);
    shown.recursive_read_only().set(wants_recursive_read_only(mount) ? kEnabled : kDisabled);
  }
}

}  // namespace

void set_container_status(StatusEditor out, corev1::Pod pod, const ContainerRef& container,
                          corev1::ContainerStatus old, const ContainersByName& statuses,
                          const StatusInputs& in) {
  const std::string name(container.name());
  out.name().set(name);
  out.image().set(container.spec.image());
  if (const auto* status = statuses.latest(name))
    set_present(out, container, *status, before(statuses, *status), old, in);
  else
    set_absent(out, pod, container, old, in);
  out.last_state().create();
  if (container.kind == ContainerKind::kEphemeral)
    out.started().erase();
  else
    set_resources(out, name, container.spec.resources(), in);
  if (const auto devices = in.devices.find(name); devices != in.devices.end())
    for (const auto& each : devices->second) out.allocated_resources_status().append().set(each.view());
  set_mounts(out, container.spec);
}

}  // namespace mk::kubelet
