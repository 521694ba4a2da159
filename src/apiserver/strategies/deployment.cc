#include "mk/api/longhorn.h"
#include "strategies/int_or_percent.h"
#include "strategies/label_selectors.h"
#include "strategies/pod_spec.h"
#include "strategies/pod_warnings.h"
#include "strategies/strategies.h"
#include "strategies/workload.h"

namespace mk::apiserver {

using api::Json;

namespace {

void validate_rolling_update(const Json& rolling, const Path& path, Report& report) {
  const Json* unavailable = api::find(rolling, "maxUnavailable");
  const Json* surge = api::find(rolling, "maxSurge");
  if (unavailable) validate_int_or_percent(*unavailable, path.child("maxUnavailable"), report);
  if (surge) validate_int_or_percent(*surge, path.child("maxSurge"), report);
  if (is_zero(unavailable) && is_zero(surge)) {
    report.invalid(path.child("maxUnavailable"), unavailable ? *unavailable : Json(0),
                   "may not be 0 when `maxSurge` is 0");
  }
  if (unavailable) validate_at_most_100_percent(*unavailable, path.child("maxUnavailable"), report);
}

void validate_strategy(const Json& spec, const Path& path, Report& report) {
  const Json* strategy = &value_at(spec, "strategy");
  const Path strategy_path = path.child("strategy");
  const Json* rolling = api::find(*strategy, "rollingUpdate");
  const Path rolling_path = strategy_path.child("rollingUpdate");
  if (api::str(*strategy, "type") == "Recreate") {
    if (rolling) report.forbidden(rolling_path, "may not be specified when strategy `type` is 'Recreate'");
  } else if (api::str(*strategy, "type") == "RollingUpdate") {
    if (!rolling) return report.required(rolling_path, "this should be defaulted and never be nil");
    validate_rolling_update(*rolling, rolling_path, report);
  } else {
    report.causes().push_back(
        api::not_supported(strategy_path.str(), api::to_json(*strategy), {"Recreate", "RollingUpdate"}));
  }
}

class DeploymentStrategy : public WorkloadStrategy {
 public:
  void set_defaults(Json& deployment) const override {
    Json& spec = ensure_object(deployment, "spec");
    default_to(spec, "replicas", 1);
    default_to(spec, "revisionHistoryLimit", 10);
    default_to(spec, "progressDeadlineSeconds", 600);
    Json& strategy = ensure_object(spec, "strategy");
    default_text(strategy, "type", "RollingUpdate");
    if (api::str(strategy, "type") == "RollingUpdate") {
      Json& rolling = ensure_object(strategy, "rollingUpdate");
      default_to(rolling, "maxUnavailable", api::text("25%"));
      default_to(rolling, "maxSurge", api::text("25%"));
    }
    default_pod_template(ensure_object(spec, "template"));
  }

  void warn(const Json& deployment, std::vector<std::string>& warnings) const override {
    warn_of_template(deployment, "spec.template", warnings);
    const api::Object object(deployment);
    if (api::lacks_longhorn_kubelet_directory(object)) warnings.emplace_back(api::kLonghornKubeletProblem);
  }

  void validate(const WriteContext& context, const Json& deployment, Causes& causes) const override {
    Report report(causes);
    const Json& spec = spec_of(deployment);
    const Path path("spec");
    validate_counts(spec, path, report);
    if (validate_workload_selector(spec, path, "empty selector is invalid for deployment", report))
      validate_endless_template(*api::find(spec, "template"), "ReplicaSet", path.child("template"), report);
    validate_strategy(spec, path, report);
    if (!api::find(spec, "progressDeadlineSeconds")) return;
    check_non_negative(spec, "progressDeadlineSeconds", path, report);
    const auto deadline = api::num(spec, "progressDeadlineSeconds");
    if (deadline <= api::num(spec, "minReadySeconds")) {
      report.invalid(path.child("progressDeadlineSeconds"), deadline, "must be greater than minReadySeconds");
    }
  }

  void validate_update(const WriteContext& context, const Json& deployment, const Json& old,
                       Causes& causes) const override {
    Report report(causes);
    check_selector_immutable(deployment, old, report);
  }

  void validate_status_update(const Json& deployment, const Json& old, Causes& causes) const override {
    Report report(causes);
    const Json* status = api::find(deployment, "status");
    if (status) validate_replica_status(*status, {"updatedReplicas"}, Path("status"), report);
    validate_collision_count(deployment, old, report);
  }

  void prepare_for_update(const WriteContext& context, Json& deployment, const Json& old) const override {
    WorkloadStrategy::prepare_for_update(context, deployment, old);
    if (context.subresource == "status") copy_field(deployment, old, "metadata.labels");
  }

  // Annotations count because the controller copies them to the ReplicaSet.
  bool new_generation(const Json& deployment, const Json& old) const override {
    return Strategy::new_generation(deployment, old) ||
           api::object(deployment, "metadata.annotations") != api::object(old, "metadata.annotations");
  }
};

}  // namespace

std::unique_ptr<Strategy> make_deployment_strategy() {
  return std::make_unique<DeploymentStrategy>();
}

}  // namespace mk::apiserver
