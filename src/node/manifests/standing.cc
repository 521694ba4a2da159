#include "manifests/standing.h"

#include <fmt/format.h>

#include <algorithm>

#include "manifests/ledger.h"
#include "mk/api/any_object.h"
#include "mk/api/conditions.h"
#include "mk/api/pods.h"
#include "mk/api/resource.h"
#include "mk/api/views/appsv1.h"
#include "mk/api/views/batchv1.h"
#include "mk/kubectl/rollout_status.h"

namespace mk::node {
namespace {

bool has_no_rollout(const api::Gvk& gvk, const api::Object& workload) {
  using namespace api::appsv1;
  if (gvk.kind == "DaemonSet")
    return DaemonSet(workload).spec().update_strategy().type() == DaemonSetUpdateStrategyType::kOnDelete;
  return gvk.kind == "StatefulSet" &&
         StatefulSet(workload).spec().update_strategy().type() == StatefulSetUpdateStrategyType::kOnDelete;
}

bool is_job_well(const api::Object& object) {
  using api::batchv1::JobConditionType;
  const api::batchv1::Job job(object);
  if (api::is_true(job.status().conditions(), JobConditionType::kFailed)) return false;
  return api::is_true(job.status().conditions(), JobConditionType::kComplete) ||
         job.spec().suspend().value_or(false) || job.status().ready().value_or(0) > 0;
}

bool is_pod_well(const api::Object& object) {
  const auto status = api::corev1::Pod(object).status();
  return status.phase() == api::corev1::PodPhase::kSucceeded ||
         api::is_true(status.conditions(), api::corev1::PodConditionType::kReady);
}

rt::Task<bool> is_chart_installed(client::Client& admin, api::Key key) {
  const auto chart = co_await admin.get({"helm.cattle.io", "v1", "helmcharts"}, key);
  if (!chart.ok()) co_return false;
  const api::Json json = api::parse_json(api::AnyObject(*chart).json(), own_data()).value_or(api::Json());
  key.name = api::str(json, "status.jobName");
  if (key.name.empty() || api::condition_holds(json, "Failed")) co_return false;
  const auto job = co_await admin.get(api::resources::kJobs, key);
  co_return job.ok() &&
      api::is_true(api::batchv1::Job(*job).status().conditions(), api::batchv1::JobConditionType::kComplete);
}

bool is_ready(const api::Gvk& gvk, const Result<api::Object>& workload, bool has_succeeded) {
  if (!workload.ok()) return has_succeeded && workload.error().is(Reason::kNotFound);
  if (gvk.kind == "Job") return is_job_well(*workload);
  if (gvk.kind == "Pod") return is_pod_well(*workload);
  if (has_no_rollout(gvk, *workload)) return true;
  const auto json = api::parse_json(api::AnyObject(*workload).json(), own_data());
  return json.ok() && kubectl::rollout_status(*json).value_or({}).done;
}

}  // namespace

api::JsonObject SetStanding::json() const {
  std::string state = "applied, healthy";
  if (!unready.empty())
    state = fmt::format("applied, NOT healthy: {}{} not ready", unready.front(),
                        unready.size() == 1 ? " is" : fmt::format(" and {} more are", unready.size() - 1));
  if (!is_applied) state = problem.empty() ? "not applied yet" : "NOT applied: " + problem;
  return {{"origin", origin},
          {"revision", revision},
          {"state", state},
          {"applied", is_applied},
          {"healthy", is_healthy()},
          {"unready", api::texts(unready)},
          {"otherFiles", api::texts(other_files)}};
}

std::vector<std::string> workloads_of(const ManifestSet& set) {
  std::vector<std::string> out;
  for (const auto& [path, file] : set.files)
    for (const Manifest& each : file.manifests) {
      constexpr std::string_view kKinds[] = {"Deployment", "StatefulSet", "DaemonSet", "Job", "Pod"};
      const bool is_chart = each.gvk.group == "helm.cattle.io" && each.gvk.kind == "HelmChart";
      if (!is_chart &&
          (std::ranges::count(kKinds, each.gvk.kind) == 0 || api::find_builtin(each.gvk) == nullptr))
        continue;
      out.push_back(
          RecordedObject{each.gvk, {each.key.ns.empty() ? "default" : each.key.ns, each.key.name}}.str());
    }
  return out;
}

rt::Task<std::vector<std::string>> unready_workloads(client::Client& admin,
                                                     std::vector<std::string> workloads) {
  std::vector<std::string> out;
  const Ledger ledger = (co_await Ledger::load(admin)).value_or({});
  for (const std::string& each : workloads) {
    const auto object = RecordedObject::parse(each);
    if (!object) continue;
    const api::ResourceInfo* resource = api::find_builtin(object->gvk);
    const bool is_well = resource == nullptr
                             ? co_await is_chart_installed(admin, object->key)
                             : is_ready(object->gvk, co_await admin.get(resource->gvr, object->key),
                                        ledger.has_succeeded(*object));
    if (!is_well) out.push_back(object->gvk.kind + " " + object->key.str());
  }
  co_return out;
}

}  // namespace mk::node
