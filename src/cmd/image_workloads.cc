#include "image_workloads.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/api/pods.h"
#include "mk/api/views/appsv1.h"
#include "mk/api/views/batchv1.h"

namespace mk::cmd {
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

struct WorkloadKind {
  const char *name, *path;
  PodTemplate (*pod_template)(const api::Object&);
};

// Owners come first, so that the message names what the user has written. The ReplicaSets and revisions that
// remain are those to which `kubectl rollout undo` returns.
constexpr WorkloadKind kWorkloadKinds[] = {
    {"Deployment", "/apis/apps/v1/deployments", template_in_spec<appsv1::Deployment>},
    {"StatefulSet", "/apis/apps/v1/statefulsets", template_in_spec<appsv1::StatefulSet>},
    {"DaemonSet", "/apis/apps/v1/daemonsets", template_in_spec<appsv1::DaemonSet>},
    {"CronJob", "/apis/batch/v1/cronjobs", template_of_cron_job},
    {"Job", "/apis/batch/v1/jobs", template_of_unfinished_job},
    {"ReplicationController", "/api/v1/replicationcontrollers",
     template_in_spec<api::corev1::ReplicationController>},
    {"ReplicaSet", "/apis/apps/v1/replicasets", template_in_spec<appsv1::ReplicaSet>},
    {"ControllerRevision", "/apis/apps/v1/controllerrevisions", template_of_revision}};

}  // namespace

Result<void> check_no_workload_names(const KubeconfigChoice& kubeconfig, const runtime::PushedImage& image) {
  const auto is_image = [&image](const auto& each) { return runtime::is_pushed_as(image, each); };
  for (const WorkloadKind& kind : kWorkloadKinds) {
    MK_ASSIGN(const api::Json listed, ask_server(kubeconfig, Question{"GET", kind.path}));
    const api::Json* items = listed.is_object() ? listed.get_object().if_contains("items") : nullptr;
    if (items == nullptr || !items->is_array()) continue;
    for (const api::Json& each : items->get_array()) {
      const api::Object workload(each);
      const PodTemplate found = kind.pod_template(workload);
      if (!found) continue;
      MK_ASSIGN(const api::Json pod, api::parse_json(found.json(), own_data()));
      if (std::ranges::any_of(runtime::images_of_pod(pod), is_image))
        return Error(Reason::kConflict,
                     fmt::format("the {} {} names it, and would get a registry's image instead; change or "
                                 "delete that first",
                                 kind.name, workload.key().str()));
    }
  }
  return ok();
}

}  // namespace mk::cmd
