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

struct NamedImage {
  std::string workload;  // "Deployment shop/web"
  runtime::Reference reference;
};

Result<std::vector<NamedImage>> images_of_workloads(const KubeconfigChoice& kubeconfig) {
  std::vector<NamedImage> out;
  for (const WorkloadKind& kind : kWorkloadKinds) {
    MK_ASSIGN(const auto workloads, list_objects(kubeconfig, kind.path));
    for (const api::Object& workload : workloads) {
      const PodTemplate found = kind.pod_template(workload);
      if (!found) continue;
      MK_ASSIGN(const api::Json pod, api::parse_json(found.json(), own_data()));
      for (const runtime::Reference& each : runtime::images_of_pod(pod))
        out.push_back({fmt::format("{} {}", kind.name, workload.key().str()), each});
    }
  }
  return out;
}

}  // namespace

Result<void> check_no_workload_names(const KubeconfigChoice& kubeconfig, const runtime::PushedImage& image) {
  MK_ASSIGN(const auto named, images_of_workloads(kubeconfig));
  for (const NamedImage& each : named)
    if (runtime::is_pushed_as(image, each.reference))
      return Error(
          Reason::kConflict,
          fmt::format(
              "the {} names it, and would get a registry's image instead; change or delete that first",
              each.workload));
  return ok();
}

Result<std::int64_t> unused_pushed_bytes(const KubeconfigChoice& kubeconfig) {
  MK_ASSIGN(const auto pushed, list_objects(kubeconfig, "/apis/images.mk.io/v1/pushedimages"));
  std::int64_t out = 0;
  if (pushed.empty()) return out;
  MK_ASSIGN(auto named, images_of_workloads(kubeconfig));
  MK_ASSIGN(const auto pods,
            list_objects(kubeconfig,
                         "/api/v1/pods?fieldSelector=status.phase!%3DSucceeded,status.phase!%3DFailed"));
  for (const api::Object& pod : pods) {
    MK_ASSIGN(const api::Json json, api::parse_json(api::corev1::Pod(pod).json(), own_data()));
    for (const runtime::Reference& each : runtime::images_of_pod(json)) named.push_back({"", each});
  }
  for (const api::Object& each : pushed) {
    MK_ASSIGN(const runtime::PushedImage image, runtime::read_pushed_image(each));
    if (std::ranges::none_of(
            named, [&image](const NamedImage& one) { return runtime::is_pushed_as(image, one.reference); }))
      out += image.bytes;
  }
  return out;
}

}  // namespace mk::cmd
