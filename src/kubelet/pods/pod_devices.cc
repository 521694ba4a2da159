#include <fmt/core.h>

#include "context/events.h"
#include "cpus/cpu_assignments.h"
#include "devices/device_plugins.h"
#include "dra/dynamic_resources.h"
#include "mk/base/log.h"
#include "pods/pod_worker.h"

// The part of PodWorker that has to do with exclusive CPUs, the devices of plugins, and ResourceClaims.
namespace mk::kubelet {

namespace {
constexpr Log kLog("kubelet");
constexpr auto kClaimsRetry = std::chrono::seconds(5);
}  // namespace

// A pod whose devices are not there fails at once: the scheduler knows a better place for the next one.
rt::Task<PodStage> PodWorker::allocate() {
  // The scheduler may have given this one what those had.
  for (const auto& uid : ended_pods ? ended_pods() : std::vector<std::string>()) {
    if (context_.devices != nullptr) context_.devices->release(uid);
    if (context_.cpus != nullptr) context_.cpus->release(uid);
  }
  if (assign_cpus() == Outcome::kRejected) co_return PodStage::kStopping;
  context_.cgroups_changed();
  if (context_.devices == nullptr) co_return PodStage::kMounting;
  Result<void> allocated = ok();
  auto ask_plugins = [](DevicePlugins& devices, api::Object pod, Result<void>& out) -> rt::Task<> {
    out = co_await devices.allocate(std::move(pod));
  };
  if (co_await interruptible(ask_plugins(*context_.devices, pod(), allocated)) == Outcome::kInterrupted)
    co_return PodStage::kStopping;
  if (allocated.ok()) co_return PodStage::kMounting;
  const std::string message = fmt::format("Pod was rejected: Allocate failed due to {}, which is unexpected",
                                          allocated.error().message());
  context_.events.pod(spec(), "Warning", "UnexpectedAdmissionError", message);
  reject("UnexpectedAdmissionError", message);
  co_return PodStage::kStopping;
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
  kLog.warn("cannot release a pod's resources, will retry", "pod", pod_key(spec()), "error",
            done.error().message());
  wake_at(context_.clock.now() + kClaimsRetry);
  co_return Outcome::kRetryLater;
}

}  // namespace mk::kubelet
