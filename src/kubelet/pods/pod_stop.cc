#include <fmt/core.h>

#include <algorithm>

#include "context/events.h"
#include "mk/api/resource.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/rt/all.h"
#include "pods/exit_record.h"
#include "pods/pod_subtask.h"
#include "pods/pod_worker.h"
#include "probes/action.h"

// How a pod ends: the part of PodWorker that stops, reports and cleans up.
namespace mk::kubelet {

namespace {
constexpr Log kLog("kubelet");
// How long a pod that was deleted gracefully can at least be read: clients look at what they deleted.
constexpr auto kLinger = std::chrono::milliseconds(100);
constexpr auto kGraceLeast = std::chrono::seconds(2);  // left for the signal whatever the preStop hook took
constexpr auto kKillRetry = std::chrono::seconds(10);
}  // namespace

rt::Task<PodWorker::Outcome> PodWorker::interruptible(rt::Task<> work) {
  if (must_stop()) co_return Outcome::kInterrupted;
  const auto winner = co_await rt::race(pod_subtask(pod_key(spec()), std::move(work)), until_must_stop());
  co_return winner == 0 ? Outcome::kDone : Outcome::kInterrupted;
}

// Keeps the status current while the worker waits for something slow.
rt::Task<> PodWorker::until_must_stop() {
  while (!must_stop()) {
    if (const auto deadline = active_deadline())
      co_await rt::race(changed_.wait(), context_.clock.sleep_for(*deadline - context_.clock.now()));
    else
      co_await changed_.wait();
    check_deadline();
    co_await refresh();
    writer_.request();
  }
}

void PodWorker::set_stop_deadline(rt::Duration grace) {
  const auto deadline = context_.clock.mono() + grace;
  if (deadline >= stop_deadline_) return;
  stop_deadline_ = deadline;
  deadline_changed_.notify_all();
}

void PodWorker::begin_grace_period() {
  if (pod().deleting()) deleted_at_ = context_.clock.mono();
  const bool forced = removed_ && !pod().deleting();
  const auto grace = evicted_grace_.value_or(grace_period(spec()));
  stop_deadline_ = context_.clock.mono() + (forced ? std::chrono::seconds(1) : grace);
}

rt::Task<PodStage> PodWorker::stop_containers() {
  co_await refresh();
  co_await stop_all();
  co_await refresh();
  if (snapshot_) (void)co_await context_.runtime.containers->stop_sandbox(snapshot_->sandbox.id);
  co_await prober_.stop();
  co_await refresh();
  // A process in uninterruptible sleep survives SIGKILL. It keeps its volumes, devices and name.
  for (const auto& status : snapshot_ ? snapshot_->containers : std::vector<ContainerStatus>()) {
    if (ended(status)) continue;
    context_.events.pod(spec(), "Warning", "FailedKillPod",
                        "error killing pod: container " + status.name + " still runs after SIGKILL");
    wake_at(context_.clock.now() + kKillRetry);
    co_return PodStage::kStopping;
  }
  if (co_await take_back_claims() != Outcome::kDone) co_return PodStage::kStopping;
  for (auto& [name, container] : containers_) container.waiting.reset();
  co_return PodStage::kUnmounting;
}

// All preStop hooks begin at once. Sidecars get their signals last, in the reverse of their order.
rt::Task<> PodWorker::stop_all() {
  if (!snapshot_) co_return;
  const api::Object pod = this->pod();  // the views below outlive changes of the pod
  const auto containers = snapshot_->containers;
  std::vector<rt::Task<>> first;
  for (const auto& status : containers) {
    if (ended(status)) continue;
    const std::string message = "Stopping container " + status.name;
    first.push_back(is_sidecar(pod, status.name) ? announce_stop(status.id, status.name, message)
                                                 : stop_one(status.id, status.name, message));
  }
  co_await rt::all(std::move(first));
  const auto init = init_containers(pod);
  for (auto it = init.rbegin(); it != init.rend(); ++it)
    for (const auto& status : containers)
      if (it->kind == ContainerKind::kSidecar && status.name == it->name() && !ended(status))
        co_await signal_until_stopped(status.id);
}

rt::Task<> PodWorker::until_stop_deadline() {
  while (context_.clock.mono() < stop_deadline_) {
    const auto left = stop_deadline_ - context_.clock.mono();
    co_await rt::race(context_.clock.sleep_for(left), deadline_changed_.wait());
  }
}

rt::Task<> PodWorker::run_hook(ActionTarget target, corev1::LifecycleHandler hook, ActionResult& out) {
  // The hook's own limit is its caller's: the grace period, or until the pod must stop.
  out = co_await run_lifecycle_hook({context_.loop, context_.clock, *context_.runtime.containers},
                                    std::move(target), hook);
}

rt::Task<> PodWorker::run_pre_stop(std::string id, std::string name) {
  const api::Object pod = this->pod();
  for (const auto& container : all_containers(pod)) {
    const auto hook = container.spec.lifecycle().pre_stop();
    if (container.name() != name || !hook || context_.clock.mono() >= stop_deadline_) continue;
    const auto ips = pod_ips();
    ActionTarget target{id, ips.empty() ? "" : ips.front(), container.spec};
    ActionResult result;
    const auto winner = co_await rt::race(run_hook(std::move(target), hook, result), until_stop_deadline());
    if (winner == 0 && result.outcome != ActionOutcome::kSuccess)
      context_.events.pod(pod, "Warning", "FailedPreStopHook", "PreStopHook failed: " + result.output, name);
  }
}

namespace {

rt::Task<> stop_container(ContainerRuntime& runtime, std::string id, rt::Duration grace, bool& stopped) {
  auto result = co_await runtime.stop_container(id, grace);
  if (!result.ok()) kLog.warn("cannot stop container", "container", id, "error", result.error().message());
  stopped = true;
}

}  // namespace

rt::Task<> PodWorker::stop_one(std::string id, std::string name, std::string message) {
  co_await announce_stop(id, std::move(name), std::move(message));
  co_await signal_until_stopped(std::move(id));
}

rt::Task<> PodWorker::announce_stop(std::string id, std::string name, std::string message) {
  containers_[name].runs[id].was_stopped = true;
  context_.events.pod(spec(), "Normal", "Killing", std::move(message), name);
  co_await run_pre_stop(std::move(id), std::move(name));
}

// By stop_deadline_, which may come nearer while this runs.
rt::Task<> PodWorker::signal_until_stopped(std::string id) {
  bool stopped = false;
  while (!stopped) {
    const auto deadline = stop_deadline_;
    const bool forced =
        spec().metadata().deletion_grace_period_seconds().value_or(1) == 0 || removed_ || evicted_grace_;
    const rt::Duration least =
        forced ? rt::Duration(std::chrono::milliseconds(100)) : rt::Duration(kGraceLeast);
    const auto grace = std::max(deadline - context_.clock.mono(), least);
    auto nearer = [](PodWorker& self, rt::MonoTime than) -> rt::Task<> {
      while (self.stop_deadline_ >= than) co_await self.deadline_changed_.wait();
    };
    co_await rt::race(stop_container(*context_.runtime.containers, id, grace, stopped),
                      nearer(*this, deadline));
  }
}

rt::Task<PodStage> PodWorker::unmount_volumes() {
  // No server may learn of the end before a reboot erases the runtime's records, and the work is done.
  if (!failure_ && !must_stop() && !writer_.writes_mirror() && !final_status_.view()) {
    auto save = [logs = paths().logs, status = current_status()] { sync_exit_record(logs, status.view()); };
    co_await context_.pool.run(std::move(save));
  }
  co_await writer_.flush();
  co_await volume_tasks_.stop();
  auto result = co_await volumes_.tear_down();
  cleanup_.record(result, "pod " + pod_key(spec()));
  if (result.ok()) co_return PodStage::kEnded;
  wake_at(context_.clock.now() + std::chrono::seconds(5));
  co_return PodStage::kUnmounting;
}

// Of all the sandboxes that the pod has had but the newest.
rt::Task<> PodWorker::remove_old_sandboxes() {
  const auto ids = snapshot_->older;
  for (const auto& id : ids) (void)co_await context_.runtime.containers->remove_sandbox(id);
}

// The worker stays until the watch shows the end, because an earlier version of the pod would get a new one.
rt::Task<PodStage> PodWorker::remove_containers() {
  if (writer_.writes_mirror() || !watched_end_) co_return PodStage::kEnded;
  final_status_ = current_status();
  keeps_logs_ = true;
  auto save = [logs = paths().logs, status = final_status_] { save_exit_record(logs, status.view()); };
  co_await context_.pool.run(std::move(save));
  if (snapshot_) co_await remove_wholly(context_, *snapshot_);
  co_return PodStage::kRemoved;
}

rt::Task<PodStage> PodWorker::remove_deleted() {
  if (!deleted_at_) deleted_at_ = context_.clock.mono();
  if (!removed_ && !writer_.writes_mirror()) {
    const auto until = *deleted_at_ + kLinger;
    if (grace_period(spec()) > std::chrono::seconds(0) && context_.clock.mono() < until) {
      wake_at(context_.clock.now() + (until - context_.clock.mono()));
      co_return PodStage::kEnded;
    }
    client::DeleteOptions options;
    options.uid = volumes_.paths().uid;
    options.grace_period_seconds = 0;
    auto result = co_await context_.client.remove(api::resources::kPods, pod().key(), options);
    if (!result.ok() && !result.error().is(Reason::kNotFound) && !result.error().is(Reason::kConflict)) {
      cleanup_.record(result, "pod " + pod_key(spec()));
      wake_at(context_.clock.now() + std::chrono::seconds(1));
      co_return PodStage::kEnded;
    }
  }
  // Finalizers may keep the object; the node has nothing more to do with it.
  if (snapshot_) co_await remove_wholly(context_, *snapshot_);
  auto work = [logs = volumes_.paths().logs] { (void)remove_tree(logs); };
  co_await context_.pool.run(std::move(work));
  co_await link_logs({});
  co_return PodStage::kRemoved;
}

}  // namespace mk::kubelet
