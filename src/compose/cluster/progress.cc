#include "cluster/progress.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/pods.h"
#include "mk/api/views/appsv1.h"
#include "mk/api/views/batchv1.h"

namespace mk::compose {
namespace {

namespace corev1 = api::corev1;
using State = ServiceProgress::State;

bool is_job(const api::Object& workload) {
  return workload.kind() == api::batchv1::Job::kKind;
}

// Events have whole seconds, and their names end with a finer time.
corev1::Event last_event_of(const api::Object& object, const std::vector<api::Object>& events) {
  corev1::Event out;
  const auto order = [](corev1::Event each) {
    return std::pair(each.last_timestamp(), each.metadata().name());
  };
  for (const api::Object& each : events) {
    const corev1::Event event(each);
    if (event.involved_object().uid() == object.uid() && (!out || order(event) > order(out))) out = event;
  }
  return out;
}

ServiceProgress progress_of_waiting(const api::Object& pod, corev1::ContainerStatus status,
                                    const std::vector<api::Object>& events) {
  constexpr int kCrashesMax = 4;
  const auto waiting = status.state().waiting();
  const std::string_view reason = waiting.reason();
  if (const auto last = status.last_state().terminated(); reason == "CrashLoopBackOff")
    return {status.restart_count() >= kCrashesMax ? State::kFailed : State::kCrashing,
            fmt::format("has exited with the code {}, and is restarted{}{}", last.exit_code(),
                        last.message().empty() ? "" : ": ", last.message())};
  if (!reason.empty() && reason != "ContainerCreating")
    return {State::kFailed, fmt::format("{}: {}", reason, waiting.message())};
  const corev1::Event event = last_event_of(pod, events);
  if (event.reason() == "Pulling") return {State::kPulling, "pulling its image"};
  if (event.type() == "Warning") return {State::kHindered, std::string(event.message())};
  return {};
}

ServiceProgress progress_of_pod(const api::Object& object, const std::vector<api::Object>& events) {
  const corev1::Pod pod(object);
  const auto status = pod.status().container_statuses().front();
  const auto ended = status.state().terminated();
  if (pod.status().phase() == corev1::PodPhase::kSucceeded) return {State::kCompleted, "completed"};
  if (pod.status().phase() == corev1::PodPhase::kFailed && !ended)
    return {State::kFailed, std::string(pod.status().message())};
  if (ended)
    return {api::has_ended(pod) ? State::kFailed : State::kCrashing,
            fmt::format("has exited with the code {}{}{}", ended.exit_code(),
                        ended.message().empty() ? "" : ": ", ended.message())};
  if (!status.state().running()) return progress_of_waiting(object, status, events);
  if (status.ready())
    return {State::kReady, pod.spec().containers().front().readiness_probe() ? "healthy" : "running"};
  return {State::kRunning, "waiting for its health check"};
}

// Admission refuses a pod only when the controller creates it.
ServiceProgress progress_without_pods(const api::Object& workload, const std::vector<api::Object>& events) {
  if (!is_job(workload)) {
    const auto failure = api::condition_of(api::appsv1::Deployment(workload).status().conditions(),
                                           api::appsv1::DeploymentConditionType::kReplicaFailure);
    return failure ? ServiceProgress{State::kHindered, std::string(failure.message())} : ServiceProgress();
  }
  const corev1::Event event = last_event_of(workload, events);
  return event.type() == "Warning" ? ServiceProgress{State::kHindered, std::string(event.message())}
                                   : ServiceProgress();
}

bool has_condition(const api::Object& job, std::string_view type) {
  return std::ranges::any_of(api::batchv1::Job(job).status().conditions(), [type](auto each) {
    return each.type().text() == type && each.status().text() == "True";
  });
}

}  // namespace

corev1::PodTemplateSpec pod_of_workload(const api::Object& workload) {
  return is_job(workload) ? api::batchv1::Job(workload).spec().template_()
                          : api::appsv1::Deployment(workload).spec().template_();
}

std::string_view revision_of(const api::Object& workload) {
  return pod_of_workload(workload).metadata().annotations()[kRevisionAnnotation];
}

bool ServiceProgress::meets(Dependency::Condition condition) const {
  if (condition == Dependency::Condition::kCompleted) return state == State::kCompleted;
  if (condition == Dependency::Condition::kHealthy) return is_up();
  return state >= State::kCrashing && state != State::kFailed;
}

bool has_stopped(const api::Object& job) {
  return has_condition(job, "Complete") || has_condition(job, "Failed") ||
         api::batchv1::Job(job).spec().suspend().is_true();
}

ServiceProgress progress_of(const api::Object& workload, const std::vector<api::Object>& pods,
                            const std::vector<api::Object>& events) {
  if (is_job(workload) && has_condition(workload, "Complete")) return {State::kCompleted, "completed"};
  const std::int64_t wanted = is_job(workload)
                                  ? api::batchv1::Job(workload).spec().parallelism().value_or(1)
                                  : api::appsv1::Deployment(workload).spec().replicas().value_or(1);
  if (wanted == 0) return {State::kCompleted, "has no replicas"};
  std::vector<ServiceProgress> all;
  for (const api::Object& pod : pods) {
    if (pod.deleting() || pod.annotation(kRevisionAnnotation) != revision_of(workload)) continue;
    const corev1::Pod view(pod);
    if (is_job(workload) && api::controller_of(view.metadata()).uid() != workload.uid()) continue;
    // A Deployment replaces a pod that has ended, as at a shutdown. One that its node refuses would be
    // replaced forever.
    const bool was_refused = view.status().reason() == "SysctlForbidden";
    if (is_job(workload) || !api::has_ended(view) || was_refused) all.push_back(progress_of_pod(pod, events));
  }
  if (const auto failed = std::ranges::find(all, State::kFailed, &ServiceProgress::state);
      failed != all.end())
    return *failed;
  if (is_job(workload) && has_condition(workload, "Failed")) return {State::kFailed, "has failed too often"};
  if (std::ssize(all) < wanted) return progress_without_pods(workload, events);
  return *std::ranges::min_element(all, {}, &ServiceProgress::state);
}

}  // namespace mk::compose
