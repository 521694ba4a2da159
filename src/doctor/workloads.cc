#include <fmt/format.h>

#include "mk/api/any_object.h"
#include "mk/api/selector.h"
#include "mk/api/suspended_work.h"
#include "mk/api/views/appsv1.h"
#include "mk/api/views/autoscalingv2.h"
#include "mk/api/views/batchv1.h"
#include "mk/api/views/policyv1.h"
#include "mk/base/strings.h"
#include "pod_causes.h"
#include "rules.h"

namespace mk::doctor {
namespace {

using api::batchv1::Job;
using api::batchv1::JobConditionType;

bool has_finished(Job job) {
  return api::is_true(job.status().conditions(), JobConditionType::kComplete) ||
         api::is_true(job.status().conditions(), JobConditionType::kFailed);
}

// Why the API refuses the workload's pods, which are therefore not there to tell of it; "" if it does not.
std::string_view refusal_of(const Events& warnings, const Object& workload) {
  if (api::condition_holds(workload.json(), "ReplicaFailure"))
    return api::str(*api::find_condition(workload.json(), "ReplicaFailure"), "message");
  const auto event = warnings.newest(workload, "FailedCreate");
  bool lacks_pods = replicas_of(workload).created < replicas_of(workload).wanted;
  if (workload.kind() == "Job") lacks_pods = Job(workload).status().active() == 0 && !has_finished(workload);
  if (workload.kind() == "CronJob")
    lacks_pods = last_seen(event) > api::batchv1::CronJob(workload).status().last_schedule_time();
  return lacks_pods ? event.message() : "";
}

Explanation explain_refusal(const Cluster& cluster, const Object& workload, std::string_view message) {
  const auto spec = template_of(workload).spec();
  const std::string_view ns = workload.ns();
  if (contains(message, "serviceaccount \"") && !spec.service_account_name().empty())
    return explain_missing(cluster, workload, "serviceaccounts", spec.service_account_name(), {});
  if (contains(message, "no PriorityClass"))
    return explain_missing(cluster, workload, "priorityclasses", spec.priority_class_name(),
                           {"/priorityClassName"});
  if (contains(message, "RuntimeClass") && contains(message, "not found"))
    return explain_missing(cluster, workload, "runtimeclasses", spec.runtime_class_name(),
                           {"/runtimeClassName"});
  Explanation out{
      quoted_text(contains(message, "is forbidden: ") ? between(message, "is forbidden: ", "\n") : message),
      inspect(kubectl("get -o yaml", workload))};
  if (const Object& configuration = webhook_configuration(cluster, between(message, "webhook \"", "\"")))
    out = {out.what + "; that webhook belongs to the " + cluster.subject_of(configuration),
           inspect(kubectl("get -o yaml", configuration))};
  else if (contains(message, " quota: "))
    out.advice = inspect(kubectl_in(ns, "describe resourcequota"));
  else if (contains(message, " usage per ") || contains(message, " ratio per "))
    out = {out.what + "; a LimitRange sets that bound", inspect(kubectl_in(ns, "describe limitrange"))};
  else if (contains(message, "PodSecurity"))
    out.advice =
        inspect(kubectl_in(ns, "get events --field-selector reason=FailedCreate"), "lists each field to set");
  return out;
}

void examine_refusal(const Cluster& cluster, const Events& warnings, const Object& object, Report& report) {
  const std::string_view message = refusal_of(warnings, object);
  const Object& workload = workload_of(cluster, object);
  const bool is_told = &workload != &object && report.mentions(cluster.subject_of(workload));
  if (message.empty() || object.deleting() || is_told) return;
  Finding finding =
      finding_about(cluster, workload, "FailedCreate", explain_refusal(cluster, object, message));
  finding.what = "its pods are refused: " + finding.what;
  const Object& configuration = webhook_configuration(cluster, between(message, "calling webhook \"", "\""));
  if (configuration && report.add_consequence({finding.about, "FailedCreate", "its pods are refused"},
                                              {{cluster.subject_of(configuration)}}))
    return;
  report.add(std::move(finding));
}

// What no pod and no refusal explains.
void examine_progress(const Cluster& cluster, const Object& object, Report& report) {
  const api::appsv1::Deployment deployment(object);
  if (report.mentions(cluster.subject_of(object))) return;
  const auto progressing =
      api::condition_of(deployment.status().conditions(), api::appsv1::DeploymentConditionType::kProgressing);
  if (deployment.spec().paused() && deployment.status().updated_replicas() == 0 &&
      replicas_of(object).wanted > 0 && age_of(cluster, progressing.last_transition_time()) > kPatience)
    report.add(finding_about(
        cluster, object, "DeploymentPaused",
        {"it is paused, so no pod has its template",
         decide(kubectl("rollout resume", object), "unless it was paused on purpose: starts the rollout")}));
  else if (progressing.status().text() == "False")
    report.add(finding_about(
        cluster, object, "RolloutStalled",
        {"its rollout does not proceed: " + quoted_text(progressing.message()), describe(object)},
        progressing.reason()));
}

// Of a CronJob, only the newest Job that has finished counts.
void examine_failed_jobs(const Cluster& cluster, const Events& warnings, Report& report) {
  std::map<std::string, const Object*> jobs, failed_pods;
  const auto keep_newer = [&cluster](const Object*& kept, const Object& other) {
    if (kept == nullptr || age_of(cluster, other) <= age_of(cluster, *kept)) kept = &other;
  };
  for (const Object& job : cluster.all("jobs"))
    if (has_finished(job)) keep_newer(jobs[cluster.subject_of(workload_of(cluster, job))], job);
  for (const Object& pod : cluster.all("pods"))
    if (failed_container(pod))
      keep_newer(failed_pods[fmt::format("{}/{}", pod.ns(), api::controller_of(api::metadata_of(pod)).uid())],
                 pod);
  const Events kills(cluster, "kills");
  for (const auto& [owner, job] : jobs) {
    const auto failed = api::condition_of(Job(*job).status().conditions(), JobConditionType::kFailed);
    if (failed.status().text() != "True") continue;
    Explanation why{"it has failed: " + quoted_text(failed.message()), describe(*job)};
    const Object* pod = failed_pods[fmt::format("{}/{}", job->ns(), job->uid())];
    if (failed.reason() == "DeadlineExceeded")
      why.what = fmt::format("it has failed, because it ran for longer than its activeDeadlineSeconds of {}",
                             Job(*job).spec().active_deadline_seconds().value_or(0));
    else if (pod != nullptr && !is_oversized(*pod))
      why = explain_exit({cluster, warnings, kills, *pod, failed_container(*pod)});
    report.add(finding_about(cluster, *job, "JobFailed", std::move(why), failed.reason()));
    report.add_consequence({owner, "Affected", "its last Job has failed"}, {{cluster.subject_of(*job)}});
  }
}

// A CronJob whose failed Jobs are deleted has only its status to show them. With a TTL of 0, a Job may be
// gone before its success is noted.
void examine_cleaned_jobs(const Cluster& cluster, Report& report) {
  for (const Object& object : cluster.all("cronjobs")) {
    const api::batchv1::CronJob cron_job(object);
    const auto ttl = cron_job.spec().job_template().spec().ttl_seconds_after_finished();
    const bool is_cleaned = ttl ? *ttl > 0 : cron_job.spec().failed_jobs_history_limit() == 0;
    const auto status = cron_job.status();
    if (is_cleaned && !cron_job.spec().suspend().is_true() && status.active().empty() &&
        status.last_schedule_time() > status.last_successful_time() &&
        !report.mentions(cluster.subject_of(object)))
      report.add(finding_about(cluster, object, "JobFailed",
                               {"its last Job has not succeeded, and was deleted", describe(object)}));
  }
}

// A Job that never ends stops its CronJob. Long runs with a frequent schedule are also used on purpose, so
// the patience is that of the alert KubeJobNotCompleted, and a Job with a deadline is left to that.
void examine_blocking_jobs(const Cluster& cluster, Report& report) {
  constexpr std::int64_t kLongRun = std::int64_t{12} * 3600;
  for (const Object& job : cluster.all("jobs")) {
    const Object& owner = workload_of(cluster, job);
    if (owner.kind() != "CronJob" || has_finished(job) || age_of(cluster, job) <= kLongRun) continue;
    const auto spec = api::batchv1::CronJob(owner).spec();
    if (spec.concurrency_policy() != api::batchv1::ConcurrencyPolicy::kForbid || spec.suspend().is_true() ||
        Job(job).spec().active_deadline_seconds() || api::is_suspended_by_restore(job) ||
        report.mentions(cluster.subject_of(owner)))
      continue;
    report.add(
        finding_about(cluster, owner, "CronJobBlocked",
                      {fmt::format("its Job {} has not finished for more than 12 hours, and with "
                                   "concurrencyPolicy Forbid no other one starts. If the Job needs that "
                                   "long, give it an activeDeadlineSeconds",
                                   job.name()),
                       describe(job)}));
  }
}

void examine_suspended_work(const Cluster& cluster, Report& report) {
  for (const char* collection : {"jobs", "pods"})
    for (const Object& work : cluster.all(collection))
      if (!work.deleting() && api::is_suspended_by_restore(work))
        report.add(finding_about(
            cluster, work, "SuspendedByRestore",
            {"it had not ended in the backup, and may have done its work since, so the restore has suspended "
             "it. "
             "Delete it if that work is done",
             decide(api::resume_step(work), "if its work is not done, or may be repeated: runs it")}));
}

void examine_autoscaler(const Cluster& cluster, const Object& object, Report& report) {
  const api::autoscalingv2::HorizontalPodAutoscaler autoscaler(object);
  // ScalingDisabled means that the target was scaled to zero on purpose.
  const auto failed = autoscaler.status().conditions().find_if([&cluster](auto each) {
    return (each.type().text() == "AbleToScale" || each.type().text() == "ScalingActive") &&
           each.status().text() == "False" && each.reason() != "ScalingDisabled" &&
           age_of(cluster, each.last_transition_time()) > kPatience;
  });
  if (!failed) return;
  const auto target = autoscaler.spec().scale_target_ref();
  const std::string kind = to_lower(target.kind()),
                    subject = fmt::format("{} {}/{}", kind, object.ns(), target.name());
  const Object& workload = cluster.find_subject(subject);
  Explanation why{quoted_text(failed.message()), describe(object)};
  if (!workload && (kind == "deployment" || kind == "statefulset") && cluster.has(kind + "s"))
    why = explain_missing(cluster, object, kind + "s", target.name(), {"/scaleTargetRef/name"});
  for (const auto metric : autoscaler.spec().metrics())
    for (const auto container : template_of(workload).spec().containers()) {
      if (is_oversized(object) || is_oversized(workload)) break;
      const auto resource = metric.resource().name().text();
      if (metric.resource().target().average_utilization() &&
          !container.resources().requests().contains(resource) &&
          !container.resources().limits().contains(resource))
        why = {fmt::format("its target is a share of the {} request, and container {} of {} has none",
                           resource, container.name(), subject),
               inspect(kubectl_in(object.ns(), "top pods --containers"),
                       "shows the usage from which to choose a request")};
    }
  why.what = "the autoscaler cannot work: " + why.what;
  report.add(finding_about(cluster, object, "AutoscalerFailed", std::move(why), failed.reason()),
             {{subject}});
}

Advice allow_one_eviction(const Object& budget) {
  const api::Json present = budget.part("spec");
  api::Json changed = present;
  api::erase(changed, "minAvailable");
  api::set(changed, "maxUnavailable", 1);
  return decide(patch(budget, {patch_operation("test", "/spec", present),
                               patch_operation("replace", "/spec", changed)}),
                "if the application can do without one pod: lets one be evicted at a time");
}

// A budget that allows no disruption may be intended, so it is reported only if it is impossible or in the
// way.
void examine_budget(const Cluster& cluster, const Object& object, Report& report) {
  const api::policyv1::PodDisruptionBudget budget(object);
  const auto status = budget.status();
  const auto selector = api::LabelSelector::from_view(budget.spec().selector());
  if (status.expected_pods() == 0 || status.desired_healthy() < status.expected_pods() || !selector.ok() ||
      age_of(cluster, object) <= kPatience)
    return;
  const auto is_on_cordoned_node = [&](const Object& pod) {
    return selector->matches(pod) &&
           corev1::Node(cluster.find("nodes", "", corev1::Pod(pod).spec().node_name()))
               .spec()
               .unschedulable();
  };
  if (status.desired_healthy() == status.expected_pods() &&
      std::ranges::none_of(cluster.in_namespace("pods", object.ns()), is_on_cordoned_node))
    return;
  report.add(finding_about(
      cluster, object, "InsufficientPods",
      {fmt::format("it requires {} available pods of {}, so no node with one of them can be drained",
                   status.desired_healthy(), status.expected_pods()),
       api::controller_of(budget.metadata()) ? describe(object) : allow_one_eviction(object)}));
}

}  // namespace

std::string state_of(const Object& workload) {
  if (workload.kind().ends_with("Job")) return "it cannot complete";
  const Replicas replicas = replicas_of(workload);
  return fmt::format("{} of its {} pods are ready{}", replicas.ready, replicas.wanted,
                     replicas.created > replicas.wanted ? ", and its rollout waits" : "");
}

void examine_workloads(const Cluster& cluster, const Events& warnings, Report& report) {
  for (const char* collection : kWorkloadCollections)
    for (const Object& each : cluster.all(collection)) examine_refusal(cluster, warnings, each, report);
  for (const Object& each : cluster.all("deployments")) examine_progress(cluster, each, report);
  examine_suspended_work(cluster, report);
  examine_failed_jobs(cluster, warnings, report);
  examine_cleaned_jobs(cluster, report);
  examine_blocking_jobs(cluster, report);
  for (const Object& each : cluster.all("autoscalers")) examine_autoscaler(cluster, each, report);
  for (const Object& each : cluster.all("budgets")) examine_budget(cluster, each, report);
}

}  // namespace mk::doctor
