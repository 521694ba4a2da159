#include "probes/prober.h"

#include <fmt/core.h>

#include "context/events.h"
#include "mk/api/record.h"
#include "mk/rt/contain.h"
#include "probes/action.h"
#include "view/snapshot.h"

namespace mk::kubelet {

namespace {

constexpr rt::Duration kFirstExtraPause = std::chrono::milliseconds(100);

std::string_view name_of(ProbeType type) {
  return type == ProbeType::kStartup ? "Startup" : type == ProbeType::kReadiness ? "Readiness" : "Liveness";
}

}  // namespace

Prober::Prober(Context& context, std::function<void()> changed)
    : context_(context), changed_(std::move(changed)), tasks_(context.loop.executor()) {}

void Prober::update(const api::Object& pod, const PodSnapshot& snapshot, bool terminating) {
  terminating_ = terminating;
  std::set<std::string> running;
  std::string ip = snapshot.sandbox.ips.empty() ? "" : snapshot.sandbox.ips.front();
  const auto& node = context_.options.node_ips;
  if (ip.empty()) ip = host_network(pod) && !node.empty() ? node.front() : "127.0.0.1";
  const ContainersByName statuses(&snapshot);
  for (const auto& container : all_containers(pod)) {
    const auto* status = statuses.latest(container.name());
    if (status == nullptr || status->state != ContainerState::kRunning) continue;
    running.insert(status->id);
    if (known_.insert(status->id).second) begin(pod, container.spec, *status, ip);
  }
  for (auto it = known_.begin(); it != known_.end();) {
    const std::string id = *it++;
    if (running.count(id) == 0) forget(id);
  }
}

void Prober::begin(const api::Object& pod, corev1::Container container, const ContainerStatus& status,
                   const std::string& pod_ip) {
  // A container that an earlier kubelet saw started or ready stays so until a probe says otherwise.
  const auto seen = reported_status(corev1::Pod(pod).status(), status.name);
  const bool same = seen.container_id() == "mk://" + status.id;
  const bool was_started = same && seen.started().is_true(), was_ready = same && seen.ready();
  Probe base{ProbeType::kReadiness, pod, status.name, status.id, pod_ip, {}, container, status.started_at};
  if (const auto own = status.annotations.find(kReadinessCommandAnnotation); own != status.annotations.end())
    if (auto command = api::record::parse<std::vector<std::string>>(own->second, own_data()); command.ok())
      base.readiness_command = std::move(*command);
  const auto startup = container.startup_probe();
  const auto readiness = container.readiness_probe();
  if (!startup || was_started) started_.insert(status.id);
  if (!readiness || was_ready) ready_.insert(status.id);
  for (const auto& [type, spec] : {std::pair{ProbeType::kStartup, startup},
                                   {ProbeType::kReadiness, readiness},
                                   {ProbeType::kLiveness, container.liveness_probe()}}) {
    if (!spec || (type == ProbeType::kStartup && was_started)) continue;
    base.type = type;
    base.spec = spec;
    spawn(base, was_started);
  }
}

void Prober::spawn(Probe probe, bool adopted) {
  const std::string name = fmt::format("{} probe of {}", name_of(probe.type), probe.container_id);
  tasks_.spawn(name, run(std::move(probe), adopted));
}

rt::Task<> Prober::run(Probe probe, bool adopted) {
  const auto setting = [](std::int64_t value, std::int64_t fallback) {
    return value == 0 ? fallback : std::max<std::int64_t>(1, value);
  };
  const rt::Duration period = std::chrono::seconds(setting(probe.spec.period_seconds(), 10)),
                     timeout = std::chrono::seconds(setting(probe.spec.timeout_seconds(), 1));
  const auto failures_max = setting(probe.spec.failure_threshold(), 3);
  const auto successes_min = setting(probe.spec.success_threshold(), 1);
  // After a restart of the kubelet all probes of the node start together: spread them.
  if (adopted)
    co_await context_.clock.sleep_for(
        rt::Duration(context_.random.below(static_cast<std::uint64_t>(period.count()))));
  // A clock that was set back must not lengthen the delay.
  const rt::Duration age =
      std::max<rt::Duration>(context_.clock.now() - probe.container_started, rt::Duration::zero());
  const rt::Duration delay = std::chrono::seconds(probe.spec.initial_delay_seconds());
  // As in Kubernetes, the first regular probe comes at the end of a period, so a container has
  // failureThreshold whole periods to start.
  const auto start = context_.clock.mono() - age;
  auto regular = start + period * std::max<std::int64_t>(1, (delay + period - rt::Duration(1)) / period);
  // Extra probes, whose failures do not count, find a program as soon as it listens.
  const bool is_eager = !adopted && probe.type != ProbeType::kLiveness;
  rt::Duration extra_pause = is_eager ? kFirstExtraPause : period, paused{};
  co_await context_.clock.sleep_until(is_eager ? start + delay : regular);
  std::int64_t failures = 0, successes = 0;
  while (known_.count(probe.container_id) != 0) {
    const bool startup = probe.type == ProbeType::kStartup;
    if (!startup && started_.count(probe.container_id) == 0) {
      co_await progress_.wait();
      continue;
    }
    const auto began = context_.clock.mono();
    const bool is_extra = began < regular;
    if (!is_extra) regular = began + period;
    if (!terminating_ || probe.type == ProbeType::kReadiness) {
      auto asked =
          co_await rt::contain("kubelet", "probe of Pod " + probe.pod.key().str(), ask(probe, timeout));
      const ActionResult result = asked.ok() ? std::move(asked).value()
                                             : ActionResult{ActionOutcome::kError, asked.error().message()};
      if (known_.count(probe.container_id) == 0) co_return;
      const bool success = result.outcome == ActionOutcome::kSuccess;
      const auto pause = context_.paused_until.find(probe.pod.uid());
      const bool counts =
          success || (!is_extra && (pause == context_.paused_until.end() || pause->second < began));
      if (counts) record(probe, result);
      if (counts && result.outcome != ActionOutcome::kError) {
        (success ? successes : failures)++;
        (success ? failures : successes) = 0;
        if (successes >= successes_min || failures >= failures_max) report(probe, success);
      }
      if (success) extra_pause = period;
      if (startup && started_.count(probe.container_id) != 0) co_return;
      if (probe.type != ProbeType::kReadiness && unhealthy_.contains(probe.container_id)) co_return;
    }
    co_await context_.clock.sleep_until(
        extra_pause < period ? std::min(regular, context_.clock.mono() + extra_pause) : regular);
    // A program is found at most half of its starting time late.
    if (extra_pause < period) paused += extra_pause;
    extra_pause = std::max(extra_pause, paused / 2);
  }
}

rt::Task<ActionResult> Prober::ask(const Probe& probe, rt::Duration timeout) {
  constexpr int kAttempts = 3;
  const ActionEnvironment environment{context_.loop, context_.clock, *context_.runtime.containers};
  ActionResult out{ActionOutcome::kError};
  for (int attempt = 0; attempt < kAttempts && out.outcome == ActionOutcome::kError; ++attempt) {
    ActionTarget target{probe.container_id, probe.pod_ip, probe.definition};
    if (probe.type == ProbeType::kReadiness) target.command = probe.readiness_command;
    out = co_await run_probe(environment, std::move(target), probe.spec, timeout);
  }
  co_return out;
}

void Prober::record(const Probe& probe, const ActionResult& result) {
  const auto warn = [&](const char* reason, std::string_view what, const std::string& detail) {
    context_.events.pod(probe.pod, "Warning", reason,
                        fmt::format("{} probe {}: {}", name_of(probe.type), what, detail), probe.container);
  };
  Count& count = counts_[{probe.container, probe.type}];
  if (result.outcome == ActionOutcome::kSuccess) ++count.successful;
  if (result.outcome == ActionOutcome::kFailure) ++count.failed, warn("Unhealthy", "failed", result.output);
  if (result.outcome == ActionOutcome::kError)
    warn("Unhealthy", "errored and resulted in unknown state", result.output);
  if (!result.warning.empty()) warn("ProbeWarning", "warning", result.warning);
}

void Prober::report(const Probe& probe, bool success) {
  const std::string& id = probe.container_id;
  bool changed = false;
  if (probe.type == ProbeType::kReadiness) {
    changed = success ? ready_.insert(id).second : ready_.erase(id) != 0;
  } else if (success) {
    if (probe.type == ProbeType::kStartup) changed = started_.insert(id).second;
  } else {
    changed =
        unhealthy_
            .emplace(id, fmt::format("{} probe", probe.type == ProbeType::kStartup ? "startup" : "liveness"))
            .second;
  }
  if (!changed) return;
  progress_.notify_all();
  changed_();
}

void Prober::forget(const std::string& id) {
  known_.erase(id);
  ready_.erase(id);
  started_.erase(id);
  unhealthy_.erase(id);
  progress_.notify_all();
}

rt::Task<> Prober::stop() {
  co_await tasks_.stop();
}

}  // namespace mk::kubelet
