#include <fmt/core.h>

#include <algorithm>

#include "context/events.h"
#include "devices/device_plugins.h"
#include "mk/base/utf8.h"
#include "pods/applied_resources.h"
#include "pods/as_docker.h"
#include "pods/container_config.h"
#include "pods/pod_worker.h"
#include "pods/resize.h"
#include "pods/runtime_class.h"
#include "pods/second_networks.h"
#include "pods/termination_message.h"

// The stage kRunning of PodWorker: it creates the sandbox, and starts and restarts containers.
namespace mk::kubelet {

namespace {

constexpr auto kContainerRetry = std::chrono::seconds(10);
constexpr auto kSandboxRetry = std::chrono::seconds(5);
constexpr auto kSecondNetworkRetry = std::chrono::seconds(2);
constexpr std::size_t kSandboxProblemMax = 1024;

std::string seconds_text(rt::Duration duration) {
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(duration).count();
  if (seconds < 60) return fmt::format("{}s", seconds);
  return fmt::format("{}m{}s", seconds / 60, seconds % 60);
}

// What a failed probe grants the container that it ends.
std::chrono::seconds grace_after(corev1::Pod pod, std::string_view container, std::string_view probe) {
  const auto spec = find_container_spec(pod, container);
  const auto failed = probe == "startup probe" ? spec.startup_probe() : spec.liveness_probe();
  const auto own = failed.termination_grace_period_seconds().value_or(0);
  return own > 0 ? bounded_seconds(own) : grace_period(pod);
}

}  // namespace

bool PodWorker::has_former_address() const {
  return snapshot_ && snapshot_->sandbox.ready && !host_network(spec()) &&
         !context_.runtime.network->has_addresses(snapshot_->sandbox.ips);
}

rt::Task<PodStage> PodWorker::run_containers() {
  while (!must_stop()) {
    if (co_await sync_resize() == Effect::kChanged) co_await refresh();
    if (must_stop()) break;
    ActionInputs inputs;
    for (const auto& [name, container] : containers_)
      for (const auto& [id, run] : container.runs)
        if (run.must_restart) inputs.must_restart.insert(id);
    inputs.snapshot = snapshot_ ? &*snapshot_ : nullptr;
    inputs.has_former_address = has_former_address();
    const auto second =
        snapshot_ ? second_network_of(context_, spec(), snapshot_->sandbox) : SecondNetwork::kSettled;
    inputs.lacks_second_network = second == SecondNetwork::kAvailable;
    if (second == SecondNetwork::kExpected) wake_at(context_.clock.now() + kSecondNetworkRetry);
    inputs.started = prober_.started();
    for (const auto& [id, why] : prober_.unhealthy()) inputs.unhealthy.insert(id);
    observe_devices(inputs);
    inputs.backoff = &restarts_;
    inputs.now = context_.clock.now();
    PodActions actions = compute_actions(spec(), inputs);
    for (const auto& backoff : actions.backoffs) {
      const auto message =
          fmt::format("back-off {} restarting failed container={} pod={}",
                      seconds_text(restarts_.delay(backoff.name)), backoff.name, full_name(spec()));
      auto& waiting = containers_[backoff.name].waiting;
      if (!waiting || waiting->reason != "CrashLoopBackOff")
        context_.events.pod(
            spec(), "Warning", "BackOff",
            fmt::format("Back-off restarting failed container {} in pod {}", backoff.name, full_name(spec())),
            backoff.name);
      waiting = {"CrashLoopBackOff", message};
      wake_at(backoff.until);
    }
    if (actions.finished) co_return PodStage::kStopping;
    if (actions.nothing() || co_await perform(std::move(actions)) == Effect::kNone) break;
    co_await refresh();
    writer_.request();
  }
  co_return PodStage::kRunning;
}

rt::Task<PodWorker::Effect> PodWorker::perform(PodActions actions) {
  Effect effect = actions.kills.empty() ? Effect::kNone : Effect::kChanged;
  for (const auto& kill : actions.kills) {
    const auto why = prober_.unhealthy().find(kill.id);
    const bool failed = why != prober_.unhealthy().end();
    const auto message =
        failed ? fmt::format("Container {} failed {}, will be restarted", kill.name, why->second)
               : kill.message;
    if (failed) containers_[kill.name].runs[kill.id].failure = "failed its " + why->second;
    if (kill.restart) {
      // Kubernetes polls its runtime once a second, so a quick replacement never shows as a pod that is not
      // ready. Clients rely on that right after they have changed an image.
      writer_.delay_writes(std::chrono::seconds(1));
      TrackedContainer& container = containers_[kill.name];
      container.runs[kill.id].must_restart = true;
      container.waiting = {"ContainerCreating", ""};  // the exit must not look like the end of the pod
    }
    stop_deadline_ =
        context_.clock.mono() + (failed ? grace_after(spec(), kill.name, why->second) : grace_period(spec()));
    co_await stop_one(kill.id, kill.name, message);
    stop_deadline_ = {};
  }
  if (actions.create_sandbox && co_await create_sandbox() == Effect::kChanged) effect = Effect::kChanged;
  for (auto& action : actions.starts) {
    if (must_stop()) break;
    if (co_await start(std::move(action)) == Effect::kChanged) effect = Effect::kChanged;
  }
  co_return effect;
}

rt::Task<PodWorker::Effect> PodWorker::create_sandbox() {
  const auto now = context_.clock.now();
  if (must_wait_until(sandbox_retry_)) co_return Effect::kNone;
  if (!host_network(spec()) && !context_.runtime.network->ready()) {
    context_.events.pod(
        spec(), "Warning", "NetworkNotReady",
        "network is not ready: container runtime network not ready: " + context_.runtime.network->missing());
    wake_at(now + kSandboxRetry);
    co_return Effect::kNone;
  }
  if (awaits_second_network(context_, spec())) {
    wake_at(now + kSecondNetworkRetry);
    co_return Effect::kNone;
  }
  if (snapshot_) {
    context_.events.pod(spec(), "Normal", "SandboxChanged",
                        "Pod sandbox changed, it will be killed and re-created.");
    (void)co_await context_.runtime.containers->stop_sandbox(snapshot_->sandbox.id);
    co_await remove_old_sandboxes();  // the last one stays for its exit codes and logs
  }
  if (co_await prepare_claims() != Outcome::kDone) co_return Effect::kNone;
  const api::Object granted = granted_pod();
  SandboxConfig config = make_sandbox_config(granted, context_.options);
  config.first_user = volumes_.first_user();
  config.resources = applied_pod_resources(context_, granted);
  config.resources.pids_limit = context_.pod_pids_max;
  config.resolv_conf = volumes_.paths().etc + "/resolv.conf";
  // The saved endpoints and the other nodes know the pod by this address.
  if (context_.options.offline()) config.preferred_ip = spec().status().pod_ip();
  Result<SandboxStatus> made = Error(Reason::kUnknown, "");
  auto handler = co_await runtime_handler(context_, granted);
  Result<void> prepared = co_await volumes_.write_sandbox_files(granted);
  if (prepared.ok() && granted.find_annotation(api::docker::kOptions))
    prepared = co_await context_.pool.run(
        std::bind_front(check_ports_free, config.ports, context_.options.cluster_dns));
  if (!prepared.ok()) {
    made = std::move(prepared).error();
  } else if (handler.ok()) {
    config.handler = *handler;
    note_missing_second_network(context_, granted, config);
    made = co_await context_.runtime.containers->run_sandbox(std::move(config));
    if (made.ok()) made = co_await admit_to_network(std::move(*made));
  } else {
    made = std::move(handler).error();
  }
  measures_.sandbox(spec(), made.ok());
  sandbox_problem_ = made.ok() ? "" : to_valid_utf8(utf8_head(made.error().message(), kSandboxProblemMax));
  if (made.ok()) {
    if (const auto whole = granted_.find(kWholePod); whole != granted_.end()) pod_resources_ = whole->second;
    sandbox_retry_ = {};
    co_return Effect::kChanged;
  }
  context_.events.pod(spec(), "Warning", "FailedCreatePodSandBox",
                      "Failed to create pod sandbox: " + made.error().message());
  sandbox_retry_ = now + kSandboxRetry;
  wake_at(sandbox_retry_);
  co_return Effect::kNone;
}

rt::Task<Result<SandboxStatus>> PodWorker::admit_to_network(SandboxStatus sandbox) {
  if (sandbox.ips.empty() || !context_.options.admit_to_network) co_return sandbox;
  auto admitted = co_await context_.options.admit_to_network(writer_.pod(), sandbox.ips);
  if (admitted.ok()) co_return sandbox;
  (void)co_await context_.runtime.containers->stop_sandbox(sandbox.id);
  co_return std::move(admitted).error();
}

void PodWorker::wait_because(const std::string& name, std::string reason, std::string message,
                             rt::WallTime retry) {
  containers_[name].waiting = {std::move(reason), std::move(message)};
  containers_[name].retry = retry;
  wake_at(retry);
  writer_.request();
}

rt::Task<> PodWorker::retry_after_push(std::string name, std::string image, rt::WallTime retry) {
  if (!co_await puller_.wait_for_push(std::move(image), retry) || containers_[name].retry != retry) co_return;
  containers_[name].retry = {};
  wake();
}

rt::Task<PodWorker::Effect> PodWorker::start(StartAction action) {
  if (const std::string& id = action.existing_id; !id.empty() && snapshot_) {
    const auto status = std::ranges::find(snapshot_->containers, id, &ContainerStatus::id);
    if (status == snapshot_->containers.end()) co_return Effect::kChanged;
    if (run_of(*status).start_sent && !status->awaits_post_start)
      co_return Effect::kNone;  // the runtime will tell when it runs
    co_return co_await finish_start(action.name, action.attempt, id);
  }
  const auto now = context_.clock.now();
  if (TrackedContainer& container = containers_[action.name]; must_wait_until(container.retry)) {
    if (auto& why = container.waiting; why && why->reason == "ErrImagePull") {
      const auto image = find_container_spec(spec(), action.name).image();
      context_.events.pod(spec(), "Normal", "BackOff", fmt::format("Back-off pulling image \"{}\"", image),
                          action.name);
      why = {"ImagePullBackOff",
             fmt::format("Back-off pulling image \"{}\": ErrImagePull: {}", image, why->message)};
      writer_.request();
    }
    co_return Effect::kNone;
  }
  if (co_await await_devices(action.name) != Outcome::kDone) co_return Effect::kNone;
  std::optional<ImageAnswer> answer;
  auto get_image = [](ImagePuller& puller, api::Object pod, std::string name,
                      std::optional<ImageAnswer>& out) -> rt::Task<> {
    out.emplace(co_await puller.ensure(std::move(pod), std::move(name)));
  };
  const auto wanted_image = [&] { return find_container_spec(spec(), action.name).image(); };
  const std::string requested(wanted_image());
  if (co_await interruptible(get_image(puller_, pod(), action.name, answer)) != Outcome::kDone)
    co_return Effect::kNone;
  if (wanted_image() != requested) co_return Effect::kChanged;  // the spec has changed during the pull
  if (const auto* wait = std::get_if<ImageWait>(&*answer)) {
    wait_because(action.name, wait->why.reason, wait->why.message, wait->retry);
    if (wait->why.reason != "ErrImagePull") co_return Effect::kNone;
    wake_at(now + std::chrono::seconds(1));  // then it is ImagePullBackOff
    tasks_.spawn("wait for a push", retry_after_push(action.name, requested, wait->retry));
    co_return Effect::kNone;
  }
  co_return co_await create_and_start(std::move(action), std::get<ImageInfo>(std::move(*answer)));
}

rt::Task<PodWorker::Effect> PodWorker::create_and_start(StartAction action, ImageInfo image) {
  const std::string name = action.name;
  if (!snapshot_) co_return Effect::kNone;
  images_[image.id] = {image.names.empty() ? std::string() : image.names.front(),
                       image.digests.empty() ? image.id : image.digests.front()};
  if (const auto* old = latest(*snapshot_, name); old != nullptr && ended(*old))
    restarts_.next(name, context_.clock.now());
  auto config = co_await make_container_config(context_, volumes_, granted_pod(), name, action.attempt,
                                               std::move(image), pod_ips());
  if (!config.ok()) {
    wait_because(name, "CreateContainerConfigError", config.error().message(),
                 context_.clock.now() + kContainerRetry);
    measures_.container(spec(), name, "CreateContainerConfigError");
    context_.events.pod(spec(), "Warning", "Failed", "Error: " + config.error().message(), name);
    co_return Effect::kNone;
  }
  const corev1::EphemeralContainer debugger(find_container_spec(spec(), name).as_value());
  config->pid_target = co_await pid_target(std::string(debugger.target_container_name()));
  config->has_post_start = static_cast<bool>(find_container_spec(spec(), name).lifecycle().post_start());
  auto created = co_await create_with_devices(std::move(*config));
  if (!created.ok() && is_start_error(created.error())) {
    record_failed_start(name, action.attempt, created.error().message());
    co_return Effect::kChanged;
  }
  if (!created.ok()) {
    wait_because(name, "CreateContainerError", created.error().message(),
                 context_.clock.now() + kContainerRetry);
    measures_.container(spec(), name, "CreateContainerError");
    context_.events.pod(spec(), "Warning", "Failed", "Error: " + created.error().message(), name);
    co_return Effect::kNone;
  }
  if (const auto granted = granted_.find(name); granted != granted_.end())
    containers_[name].runs[*created].resources = granted->second;
  context_.events.pod(spec(), "Normal", "Created", "Container created", name);
  co_return co_await finish_start(name, action.attempt, *created);
}

// Does what remains to be done for a container that this kubelet or an earlier one has created.
rt::Task<PodWorker::Effect> PodWorker::finish_start(std::string name, std::uint32_t attempt, std::string id) {
  auto& runtime = *context_.runtime.containers;
  TrackedContainer& container = containers_[name];
  if (!container.runs[id].start_sent) {
    Result<void> started = ok();
    if (context_.devices != nullptr)
      started = co_await context_.devices->before_start(volumes_.paths().uid, name);
    if (started.ok()) started = co_await runtime.start_container(id);
    if (!started.ok()) {
      (void)co_await runtime.remove_container(id);
      record_failed_start(name, attempt, started.error().message());
      co_return Effect::kChanged;
    }
    container.runs[id].start_sent = true;
    measures_.container(spec(), name);
    context_.events.pod(spec(), "Normal", "Started", "Container started", name);
  }
  container.waiting.reset();
  container.retry = {};
  co_await run_post_start(name, id);
  context_.cgroups_changed();
  co_await remove_old_containers(name);
  co_return Effect::kChanged;
}

// The running container of that name, which may have started a moment ago.
rt::Task<std::string> PodWorker::pid_target(std::string name) {
  if (name.empty()) co_return name;
  const auto now = co_await context_.runtime.containers->pod(volumes_.paths().uid);
  const auto* status = now ? latest(*now, name) : nullptr;
  co_return status == nullptr ? "" : status->id;
}

// What could not be executed counts as a container that ended with 128: the restart policy decides what
// follows.
void PodWorker::record_failed_start(const std::string& name, std::uint32_t attempt, std::string message) {
  context_.events.pod(spec(), "Warning", "Failed", "Error: " + message, name);
  measures_.container(spec(), name, "RunContainerError");
  ContainerStatus status;
  status.id = fmt::format("{}-{}-{}", volumes_.paths().uid, name, attempt);
  status.sandbox_id = snapshot_->sandbox.id;
  status.pod_uid = volumes_.paths().uid;
  status.name = name;
  status.attempt = attempt;
  status.state = ContainerState::kExited;
  status.exit_code = 128;
  status.created_at = status.started_at = status.finished_at = context_.clock.now();
  TrackedContainer& container = containers_[name];
  container.runs[status.id].failure = "could not start: " + message;
  container.runs[status.id].termination_message = std::move(message);
  container.waiting.reset();
  container.failed_start = std::move(status);
}

// A failed hook kills its container; the restart policy then decides.
rt::Task<> PodWorker::run_post_start(std::string name, std::string id) {
  const api::Object pod = this->pod();
  const auto container = find_container_spec(pod, name);
  const auto hook = container.lifecycle().post_start();
  if (!hook) co_return;
  ActionTarget target{id, pod_ips().empty() ? "" : pod_ips().front(), container};
  ActionResult result;
  const Outcome outcome = co_await interruptible(run_hook(std::move(target), hook, result));
  if (outcome == Outcome::kDone && result.outcome != ActionOutcome::kSuccess) {
    context_.events.pod(spec(), "Warning", "FailedPostStartHook", "PostStartHook failed: " + result.output,
                        name);
    containers_[name].runs[id].failure = "failed its postStart hook";
    stop_deadline_ = context_.clock.mono() + grace_period(spec());
    co_await stop_one(id, name, "FailedPostStartHook");
    stop_deadline_ = {};
  }
  if (outcome == Outcome::kDone) context_.runtime.containers->finish_post_start(id);
}

// Of what has ended only the last is kept: for lastState and for the log of the previous container.
rt::Task<> PodWorker::remove_old_containers(std::string name) {
  auto pod = co_await context_.runtime.containers->pod(volumes_.paths().uid);
  if (!pod) co_return;
  const auto* newest = latest(*pod, name);
  if (newest == nullptr || newest->attempt < 2) co_return;
  const auto keep_from = newest->attempt - 1;
  for (const auto& status : pod->containers) {
    if (status.name != name || status.attempt >= keep_from || !ended(status)) continue;
    const auto removed = co_await context_.runtime.containers->remove_container(status.id);
    if (removed.ok()) containers_[name].runs.erase(status.id);
    auto work = [log = status.log_path, note = volumes_.paths().termination(name, status.attempt)] {
      remove_container_files(log, note);
    };
    co_await context_.pool.run(std::move(work));
  }
  // After a reboot the runtime does not know the older containers, but their files are still there.
  auto work = [paths = volumes_.paths(), name, attempt = keep_from - 1] {
    remove_container_files(paths.log(name, attempt), paths.termination(name, attempt));
  };
  co_await context_.pool.run(std::move(work));
}

}  // namespace mk::kubelet
