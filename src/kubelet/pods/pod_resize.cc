#include <fmt/core.h>

#include "context/events.h"
#include "mk/base/log.h"
#include "pods/applied_resources.h"
#include "pods/pod_worker.h"
#include "pods/resize.h"

// How a pod's resources change while it runs: the part of PodWorker that grants and applies them.
namespace mk::kubelet {

namespace {
constexpr Log kLog("kubelet");
constexpr auto kRetry = std::chrono::seconds(10);
}  // namespace

api::Object PodWorker::granted_pod() const {
  if (same_amounts(granted_, wanted_resources(spec()))) return pod();
  return with_resources(spec(), granted_);
}

rt::Task<PodWorker::Effect> PodWorker::sync_resize() {
  decide_resize();
  co_return co_await apply_resize();
}

// Resizes that ask for nothing more need no room.
bool PodWorker::takes_more() const {
  const api::Object now = granted_pod();
  return pod_request(spec(), "cpu") > pod_request(now, "cpu") ||
         pod_request(spec(), "memory") > pod_request(now, "memory");
}

std::optional<ReasonMessage> PodWorker::refuse_cpu_resize() const {
  if (context_.cpus == nullptr || qos_class(spec()) != QosClass::kGuaranteed) return std::nullopt;
  const api::Object granted = granted_pod();
  for (const auto& container : all_containers(spec()))
    if (amount_in(container.spec.resources().requests(), "cpu") !=
        amount_in(find_container_spec(granted, container.name()).resources().requests(), "cpu"))
      return ReasonMessage{
          "Infeasible", "Resize is infeasible for Guaranteed Pods alongside CPU Manager policy \"static\""};
  return std::nullopt;
}

void PodWorker::decide_resize() {
  Allocation wanted = wanted_resources(spec());
  const bool changed = !same_amounts(granted_, wanted);
  std::optional<ReasonMessage> refused;
  if (changed) {
    refused = refuse_cpu_resize();
    if (!refused)
      refused = check_resize(spec(), others ? others() : std::vector<api::Object>(), context_.allocatable);
    if (!refused && takes_more() && another_first && another_first())
      refused = ReasonMessage{"Deferred", "Another pod's resize takes precedence on this node"};
  }
  if (refused && (!resize_pending_ || resize_pending_->reason != refused->reason))
    context_.events.pod(spec(), "Warning", "Resize" + refused->reason, refused->message);
  if (refused && refused->reason == "Deferred") wake_at(context_.clock.now() + kRetry);
  if (changed && !refused) context_.events.pod(spec(), "Normal", "ResizeStarted", "Pod resize started");
  if (!refused) granted_ = std::move(wanted);
  if (changed && !refused) {
    resize_retry_ = {};
    context_.cgroups_changed();
  }
  resize_pending_ = std::move(refused);
}

// What is in force in a running container: as this kubelet set it, or as an earlier one told the API.
Resources PodWorker::actual_resources(const ContainerStatus& status) const {
  if (const auto container = containers_.find(status.name); container != containers_.end()) {
    const auto run = container->second.runs.find(status.id);
    if (run != container->second.runs.end() && run->second.resources) return *run->second.resources;
  }
  if (const auto old = reported_status(spec().status(), status.name);
      old.container_id() == "mk://" + status.id && old.resources())
    return Resources(old.resources());
  const auto granted = granted_.find(status.name);
  return granted == granted_.end() ? Resources() : granted->second;
}

// The same for the pod as a whole.
Resources PodWorker::actual_whole() const {
  if (pod_resources_) return *pod_resources_;
  if (const auto shown = spec().status().resources()) return Resources(shown);
  const auto granted = granted_.find(kWholePod);
  return granted == granted_.end() ? Resources() : granted->second;
}

bool PodWorker::whole_unresized() const {
  const auto granted = granted_.find(kWholePod);
  return granted != granted_.end() && snapshot_ && snapshot_->sandbox.ready &&
         !same_amounts(actual_whole(), granted->second);
}

// Running containers that do not have what was granted, and their names. What a container has no limit of its
// own for follows the pod's.
std::vector<std::pair<ContainerStatus, std::string>> PodWorker::unresized() const {
  std::vector<std::pair<ContainerStatus, std::string>> out;
  if (!snapshot_ || !snapshot_->sandbox.ready) return out;
  const bool whole = whole_unresized();
  const auto follows = [](const Resources& resources) {
    const auto limits = resources.view().limits();
    return !limits.contains("cpu") || !limits.contains("memory");
  };
  const ContainersByName statuses(&*snapshot_);
  for (const auto& [name, target] : granted_) {
    const auto* status = statuses.latest(name, snapshot_->sandbox.id);
    if (status == nullptr || status->state != ContainerState::kRunning) continue;
    if (!same_amounts(actual_resources(*status), target) || (whole && follows(target)))
      out.emplace_back(*status, name);
  }
  return out;
}

rt::Task<PodWorker::Effect> PodWorker::resize_one(const ContainerStatus& status, corev1::Container container,
                                                  const Resources& target, bool restart) {
  if (restart) {
    run_of(status).must_restart = true;
    stop_deadline_ = context_.clock.mono() + grace_period(spec());
    co_await stop_one(status.id, status.name, "Container " + status.name + " resize requires restart");
    stop_deadline_ = {};
    co_return Effect::kChanged;
  }
  const api::Object pod = granted_pod();
  auto done = co_await context_.runtime.containers->update_resources(
      status.id, applied_container_resources(context_, pod, container));
  context_.cgroups_changed();
  if (done.ok())
    run_of(status).resources = target;
  else
    resize_error_ = done.error().message();
  co_return Effect::kNone;
}

// With cgroup v2, the kernel enforces a limit below the usage by killing the container.
rt::Task<std::string> PodWorker::check_memory_decrease(Allocation before) {
  const api::Object wanted = granted_pod();
  const api::Object current = with_resources(spec(), before);
  const auto lowers = [](std::int64_t from, std::int64_t to) { return to != 0 && (from == 0 || to < from); };
  std::map<std::string, std::int64_t> lowered;  // by container name, or kWholePod
  bool restarts = false;
  for (const auto& [name, target] : granted_) {
    const auto container = find_container_spec(wanted, name);
    if (!container) continue;
    const auto limit = container_limit(wanted, container, "memory");
    if (restarts_for(container, before, granted_))
      restarts = true;
    else if (lowers(container_limit(current, find_container_spec(current, name), "memory"), limit))
      lowered[name] = limit;
  }
  // A container that restarts gives its memory back before the pod's limit is lowered.
  const auto pod_limit = pod_resources(wanted).memory_limit;
  if (!restarts && lowers(pod_resources(current).memory_limit, pod_limit)) lowered[kWholePod] = pod_limit;
  if (lowered.empty()) co_return "";
  for (const PodUsage& pod : co_await context_.runtime.containers->usage(UsageDetail::kCpuAndMemory)) {
    if (pod.uid != volumes_.paths().uid) continue;
    for (const auto& [name, limit] : lowered) {
      std::int64_t used = name == kWholePod ? pod.usage.working_set : 0;
      for (const ContainerUsage& container : pod.containers)
        if (container.name == name) used = container.usage.working_set;
      if (used >= limit)
        co_return fmt::format(
            "cannot decrease memory limits: attempting to set {} memory limit ({}) below current usage ({})",
            name == kWholePod ? "pod" : "container \"" + name + "\"", limit, used);
    }
  }
  co_return "";
}

// The pod's group is first made wide enough for before and after, and narrowed when its containers are there.
rt::Task<PodWorker::Effect> PodWorker::apply_resize() {
  const auto todo = unresized();
  const bool whole = whole_unresized();
  if ((todo.empty() && !whole) || must_wait_until(resize_retry_)) co_return Effect::kNone;
  Allocation before = granted_;
  for (const auto& [status, name] : todo) before[name] = actual_resources(status);
  if (whole) before[kWholePod] = actual_whole();
  const Allocation after = granted_;
  const api::Object pod = granted_pod();
  const auto group = snapshot_->sandbox.id;
  auto& runtime = *context_.runtime.containers;
  const LinuxResources target = applied_pod_resources(context_, pod);
  const api::Object current = with_resources(spec(), before);
  const LinuxResources room = widest(applied_pod_resources(context_, current), target);
  resize_error_ = co_await check_memory_decrease(before);
  if (resize_error_.empty())
    if (auto widened = co_await runtime.update_sandbox_resources(group, room); !widened.ok())
      resize_error_ = widened.error().message();
  Effect effect = Effect::kNone;
  for (const auto& [status, name] : todo) {
    const auto container = find_container_spec(pod, name);
    if (!container || !resize_error_.empty()) continue;
    const bool restart = restarts_for(container, before, after);
    if (co_await resize_one(status, container, after.at(name), restart) == Effect::kChanged)
      effect = Effect::kChanged;
  }
  if (resize_error_.empty()) {
    auto narrowed = co_await runtime.update_sandbox_resources(group, target);
    if (!narrowed.ok()) resize_error_ = narrowed.error().message();
    if (narrowed.ok() && whole) pod_resources_ = after.at(kWholePod);
  }
  if (resize_error_.empty()) {
    context_.events.pod(spec(), "Normal", "ResizeCompleted", "Pod resize completed");
  } else {
    kLog.warn("cannot resize a pod, will retry", "pod", pod_key(spec()), "error", resize_error_);
    context_.events.pod(spec(), "Warning", "ResizeError", resize_error_);
    resize_retry_ = context_.clock.now() + kRetry;
    wake_at(resize_retry_);
  }
  writer_.request();
  co_return effect;
}

void PodWorker::add_resize(corev1::Pod pod, StatusInputs& inputs) const {
  inputs.granted = granted_;
  const auto todo = unresized();
  for (const auto& [status, name] : todo) inputs.actual[name] = actual_resources(status);
  if (whole_unresized()) inputs.actual[kWholePod] = actual_whole();
  if (ending()) return;
  inputs.resize_pending = resize_pending_;
  const bool undecided = !resize_pending_ && !same_amounts(granted_, wanted_resources(pod));
  if (!undecided && todo.empty() && !whole_unresized()) return;
  inputs.resize_running = ReasonMessage{resize_error_.empty() ? "" : "Error", resize_error_};
}

}  // namespace mk::kubelet
