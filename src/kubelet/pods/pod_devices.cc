#include <fmt/core.h>

#include <algorithm>

#include "context/events.h"
#include "cpus/cpu_assignments.h"
#include "devices/device_plugins.h"
#include "devices/host_devices.h"
#include "dra/dynamic_resources.h"
#include "mk/base/log.h"
#include "pods/pod_worker.h"

// The part of PodWorker that has to do with exclusive CPUs, the devices of plugins, and ResourceClaims.
namespace mk::kubelet {

namespace {
constexpr auto kClaimsRetry = std::chrono::seconds(5);
constexpr auto kDevicesRetry = std::chrono::seconds(5);
constexpr const char* kDeviceUnavailable = "DeviceUnavailable";

bool requests_extended_resources(corev1::Pod pod) {
  return std::ranges::any_of(all_containers(pod),
                             [](const ContainerRef& each) { return !extended_resources(each.spec).empty(); });
}

PodProgress progress_after_admission(const std::optional<PodSnapshot>& snapshot) {
  return snapshot && !snapshot->containers.empty() ? PodProgress::kStarted : PodProgress::kAdmitted;
}
}  // namespace

// A new pod fails at once if its plugin has too few devices, because the scheduler knows a better place for
// the next one. A pod that waits for devices does so before each start of a container.
rt::Task<PodStage> PodWorker::allocate() {
  release_ended_pods();
  if (assign_cpus() == Outcome::kRejected) co_return PodStage::kStopping;
  context_.cgroups_changed();
  const bool is_new = !snapshot_ && spec().status().container_statuses().empty();
  const PodProgress progress = is_new ? PodProgress::kNew : progress_after_admission(snapshot_);
  const Outcome outcome = co_await allocate_devices(progress);
  const bool goes_on = outcome == Outcome::kDone || outcome == Outcome::kRetryLater;
  co_return goes_on ? PodStage::kMounting : PodStage::kStopping;
}

// The scheduler may have given this pod what those had.
void PodWorker::release_ended_pods() {
  for (const auto& uid : ended_pods ? ended_pods() : std::vector<std::string>()) {
    if (context_.devices != nullptr) context_.devices->release(uid);
    if (context_.cpus != nullptr) context_.cpus->release(uid);
  }
}

rt::Task<PodWorker::Outcome> PodWorker::allocate_devices(PodProgress progress) {
  using Allocated = Result<std::optional<DeviceWait>>;
  device_problem_.clear();
  if (context_.devices == nullptr || !requests_extended_resources(spec())) co_return Outcome::kDone;
  Allocated allocated = std::optional<DeviceWait>();
  auto ask = [](DevicePlugins& devices, api::Object pod, PodProgress how_far, Allocated& out) -> rt::Task<> {
    out = co_await devices.allocate(std::move(pod), how_far);
  };
  if (co_await interruptible(ask(*context_.devices, pod(), progress, allocated)) == Outcome::kInterrupted)
    co_return Outcome::kInterrupted;
  if (allocated.ok() && !allocated->has_value()) co_return Outcome::kDone;
  device_problem_ = allocated.ok() ? (*allocated)->message : allocated.error().message();
  if (allocated.ok() || progress != PodProgress::kNew) co_return Outcome::kRetryLater;
  const std::string message =
      fmt::format("Pod was rejected: Allocate failed due to {}, which is unexpected", device_problem_);
  context_.events.pod(spec(), "Warning", "UnexpectedAdmissionError", message);
  reject("UnexpectedAdmissionError", message);
  co_return Outcome::kRejected;
}

// A change of the node's devices wakes the worker. The timer is for those that other pods release.
rt::Task<PodWorker::Outcome> PodWorker::await_devices(std::string name) {
  const Outcome outcome = co_await allocate_devices(progress_after_admission(snapshot_));
  if (outcome == Outcome::kInterrupted) co_return outcome;
  std::string problem = device_problem_;
  if (problem.empty() && context_.host_devices != nullptr)
    problem = context_.host_devices->missing(volumes_.paths().uid, name);
  auto& waiting = containers_[name].waiting;
  const bool has_waited = waiting && waiting->reason == kDeviceUnavailable;
  if (problem.empty()) {
    if (has_waited) waiting = {"ContainerCreating", ""};
    co_return Outcome::kDone;
  }
  if (!has_waited || waiting->message != problem)
    context_.events.pod(spec(), "Warning", kDeviceUnavailable, problem, name);
  waiting = {kDeviceUnavailable, problem};
  wake_at(context_.clock.now() + kDevicesRetry);
  co_return Outcome::kRetryLater;
}

// HostDevices cannot revoke a device from a container that does not exist yet, so this checks afterwards.
rt::Task<Result<std::string>> PodWorker::create_with_devices(ContainerConfig config) {
  const auto found = config.annotations.find(kHostDevicesAnnotation);
  const std::string devices = found == config.annotations.end() ? "" : found->second;
  ContainerRuntime& runtime = *context_.runtime.containers;
  config.may_start_early =
      devices.empty() &&
      (context_.devices == nullptr || context_.devices->given(volumes_.paths().uid, config.name) == nullptr);
  auto created = co_await runtime.create_container(snapshot_->sandbox.id, std::move(config));
  if (devices.empty() || context_.host_devices == nullptr || context_.host_devices->are_attached(devices))
    co_return created;
  if (created.ok()) MK_CO_TRY(co_await runtime.remove_container(*created));
  co_return Error(Reason::kConflict, "a device was removed while the container was being created");
}

void PodWorker::observe_devices(ActionInputs& inputs) {
  if (context_.host_devices == nullptr || !snapshot_) return;
  for (const ContainerStatus& status : snapshot_->containers) {
    if (context_.host_devices->have_returned(status)) inputs.replugged.insert(status.id);
    if (ended(status) || status.denied_devices.empty()) continue;
    if (!std::exchange(run_of(status).lost_device_reported, true))
      context_.events.pod(spec(), "Warning", "DeviceRemoved",
                          "A device was removed, and the container has no access to it any more",
                          status.name);
  }
}

PodWorker::Outcome PodWorker::assign_cpus() {
  const api::Object granted = granted_pod();
  const auto refusal = context_.cpus == nullptr ? std::nullopt : context_.cpus->assign(granted);
  if (!refusal) return Outcome::kDone;
  // A pod that ran before the policy changed keeps running on the shared CPUs.
  context_.events.pod(spec(), "Warning", refusal->reason, refusal->message);
  if (!snapshot_) reject(refusal->reason, "Pod was rejected: " + refusal->message);
  return snapshot_ ? Outcome::kDone : Outcome::kRejected;
}

void PodWorker::release_resources() {
  if (context_.cpus != nullptr) context_.cpus->release(volumes_.paths().uid);
  context_.cgroups_changed();
}

// A driver that fails is asked again: what it lacks may come.
rt::Task<PodWorker::Outcome> PodWorker::prepare_claims() {
  if (context_.claims == nullptr) co_return Outcome::kDone;
  Result<void> prepared = ok();
  auto prepare = [](DynamicResources& claims, api::Object pod, Result<void>& out) -> rt::Task<> {
    out = co_await claims.prepare(std::move(pod));
  };
  if (co_await interruptible(prepare(*context_.claims, pod(), prepared)) == Outcome::kInterrupted)
    co_return Outcome::kInterrupted;
  if (prepared.ok()) co_return Outcome::kDone;
  context_.events.pod(spec(), "Warning", "FailedPrepareDynamicResources",
                      "Failed to prepare dynamic resources: " + prepared.error().message());
  sandbox_retry_ = context_.clock.now() + kClaimsRetry;
  wake_at(sandbox_retry_);
  co_return Outcome::kRetryLater;
}

void PodWorker::add_devices(StatusInputs& inputs) const {
  for (const auto& container : regular_containers(spec())) {
    const std::string name(container.name());
    std::vector<Owned<corev1::ResourceStatus>> all;
    if (context_.devices != nullptr) all = context_.devices->health(volumes_.paths().uid, name);
    if (context_.claims != nullptr)
      for (auto& claim : context_.claims->health(pod(), container.spec)) all.push_back(std::move(claim));
    if (!all.empty()) inputs.devices[name] = std::move(all);
  }
}

// Before anybody hears that the pod has ended: others may get its devices then.
rt::Task<PodWorker::Outcome> PodWorker::take_back_claims() {
  if (context_.claims == nullptr) co_return Outcome::kDone;
  const auto done = co_await context_.claims->unprepare(volumes_.paths().uid);
  if (done.ok() || removed_)
    co_return Outcome::kDone;  // nobody waits for a pod that the API has not: DynamicResources goes on
  cleanup_.record(done, "pod " + pod_key(spec()));
  wake_at(context_.clock.now() + kClaimsRetry);
  co_return Outcome::kRetryLater;
}

}  // namespace mk::kubelet
