#include "mk/registry/workloads.h"

#include "mk/api/pods.h"
#include "mk/api/resource.h"
#include "mk/api/views/appsv1.h"
#include "mk/api/views/batchv1.h"
#include "mk/runtime/pushed_images.h"

namespace mk::registry {
namespace {

namespace appsv1 = api::appsv1;
namespace batchv1 = api::batchv1;
using PodTemplate = api::corev1::PodTemplateSpec;

template <class Workload>
PodTemplate template_in_spec(const api::Object& object) {
  return Workload(object).spec().template_();
}

PodTemplate template_of_cron_job(const api::Object& object) {
  return batchv1::CronJob(object).spec().job_template().spec().template_();
}

PodTemplate template_of_unfinished_job(const api::Object& object) {
  const auto conditions = batchv1::Job(object).status().conditions();
  if (api::is_true(conditions, batchv1::JobConditionType::kComplete)) return {};
  if (api::is_true(conditions, batchv1::JobConditionType::kFailed)) return {};
  return template_in_spec<batchv1::Job>(object);
}

// The revision of a StatefulSet or a DaemonSet is a patch with the whole template.
PodTemplate template_of_revision(const api::Object& object) {
  return appsv1::DaemonSet(appsv1::ControllerRevision(object).data()).spec().template_();
}

PodTemplate template_of_unfinished_pod(const api::Object& object) {
  const auto phase = api::corev1::Pod(object).status().phase();
  if (phase == api::corev1::PodPhase::kSucceeded || phase == api::corev1::PodPhase::kFailed) return {};
  return PodTemplate(api::Value(object.index()));
}

}  // namespace

std::span<const WorkloadKind> workload_kinds() {
  using namespace api::resources;
  static const WorkloadKind kKinds[] = {
      {"Deployment", kDeployments, template_in_spec<appsv1::Deployment>},
      {"StatefulSet", kStatefulSets, template_in_spec<appsv1::StatefulSet>},
      {"DaemonSet", kDaemonSets, template_in_spec<appsv1::DaemonSet>},
      {"CronJob", {"batch", "v1", "cronjobs"}, template_of_cron_job},
      {"Job", kJobs, template_of_unfinished_job},
      {"ReplicationController",
       {"", "v1", "replicationcontrollers"},
       template_in_spec<api::corev1::ReplicationController>},
      {"ReplicaSet", kReplicaSets, template_in_spec<appsv1::ReplicaSet>},
      {"ControllerRevision", {"apps", "v1", "controllerrevisions"}, template_of_revision},
      {"Pod", kPods, template_of_unfinished_pod}};
  return kKinds;
}

Result<std::vector<runtime::Reference>> images_of(const WorkloadKind& kind, const api::Object& workload) {
  const PodTemplate found = kind.pod_template(workload);
  if (!found) return std::vector<runtime::Reference>();
  MK_ASSIGN(const api::Json pod, api::parse_json(found.json(), own_data()));
  return runtime::images_of_pod(pod);
}

}  // namespace mk::registry
