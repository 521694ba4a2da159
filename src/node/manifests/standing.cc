#include "manifests/standing.h"

#include <fmt/format.h>

#include "manifests/records.h"
#include "mk/api/any_object.h"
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

bool is_ready(const api::Gvk& gvk, const Result<api::Object>& workload) {
  if (gvk.kind == "Job")  // A finished Job may have deleted itself.
    return !workload.ok() || !api::is_true(api::batchv1::Job(*workload).status().conditions(),
                                           api::batchv1::JobConditionType::kFailed);
  if (!workload.ok()) return false;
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
      const std::string& kind = each.gvk.kind;
      if (kind != "Deployment" && kind != "StatefulSet" && kind != "DaemonSet" && kind != "Job") continue;
      if (api::find_builtin(each.gvk) == nullptr) continue;
      out.push_back(
          RecordedObject{each.gvk, {each.key.ns.empty() ? "default" : each.key.ns, each.key.name}}.str());
    }
  return out;
}

rt::Task<std::vector<std::string>> unready_workloads(client::Client& admin,
                                                     std::vector<std::string> workloads) {
  std::vector<std::string> out;
  for (const std::string& each : workloads) {
    const auto object = RecordedObject::parse(each);
    const api::ResourceInfo* resource = object ? api::find_builtin(object->gvk) : nullptr;
    if (resource == nullptr) continue;
    if (!is_ready(object->gvk, co_await admin.get(resource->gvr, object->key)))
      out.push_back(object->gvk.kind + " " + object->key.str());
  }
  co_return out;
}

}  // namespace mk::node
