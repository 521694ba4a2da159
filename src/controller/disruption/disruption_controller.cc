#include "disruption/disruption_controller.h"

#include "disruption/budget.h"
#include "kit/objects.h"
#include "mk/api/selector.h"

namespace mk::controller {

using api::resources::kPods;

namespace {

const api::Gvr kBudgets{"policy", "v1", "poddisruptionbudgets"};
constexpr auto kRetryFailedBudget = std::chrono::seconds(15);
constexpr auto kStaleAfter = std::chrono::minutes(2);

// Absent if the pod has no mark that may become stale.
corev1::PodCondition target_mark(const api::Object& pod MK_INSIDE) {
  const auto mark =
      api::condition_of(corev1::Pod(pod).status().conditions(), corev1::PodConditionType::kDisruptionTarget);
  // The kubelet ends a pod without deleting it, which may take longer than the timeout.
  if (!holds(mark) || pod.deleting() || pod_finished(pod) || mark.reason() == "TerminationByKubelet")
    return {};
  return mark;
}

// The cached object that a reference names; empty if there is none.
api::Object cached_owner(client::Informer& cache, const std::string& ns, metav1::OwnerReference reference) {
  if (!reference) return {};
  auto found = cache.get(api::Key(ns, std::string(reference.name())));
  return found && found.uid() == reference.uid() ? found : api::Object();
}

// Of all that changes in a pod, a budget minds little.
bool matters(const api::Object& before, const api::Object& after) {
  return !same_labels_and_owners(before, after) || pod_ready(before) != pod_ready(after) ||
         before.deleting() != after.deleting();
}

}  // namespace

DisruptionController::DisruptionController(Context& context_)
    : Controller(context_, "disruption-controller"),
      budgets_(watch(kBudgets, self)),
      pods_(watch(kPods, [this](const api::Object& before,
                                const api::Object& after) { return budgets_of_pod(before, after); })),
      sets_(cache(api::resources::kReplicaSets)),
      deployments_(cache(api::resources::kDeployments)),
      defined_(cache(kDefinitions)) {
  pods_.index_labels();
}

Controller::Keys DisruptionController::budgets_of_pod(const api::Object& before, const api::Object& after) {
  if (budgets_.size() == 0 || !matters(before, after)) return {};
  Keys keys;
  selectors_.add_selecting(before, keys);
  selectors_.add_selecting(after, keys);
  return keys;
}

rt::Task<Result<void>> DisruptionController::reconcile(api::Key key) {
  const auto budget = budgets_.get(key);
  if (!budget) co_return ok();
  const std::vector<api::Object> pods = pods_.matching(
      key.ns, SelectorIndex::label_selector_of(budget).value_or(api::LabelSelector::nothing()));
  if (pods.empty()) event(budget, "Normal", "NoPods", "No matching pods found");
  Scale scale;
  if (disruption::needs_scale(budget)) {
    auto found = co_await scale_of(pods);
    if (!found.ok()) {
      const auto& why = found.error().message();
      enqueue_after(key, kRetryFailedBudget);  // no pod changes when the cause goes away
      event(budget, "Warning", "CalculateExpectedPodCountFailed",
            "Failed to calculate the number of expected pods: " + why);
      co_return co_await write_status(kBudgets, budget, disruption::with_failure(budget, why, clock().now()));
    }
    scale = *found;
    if (scale.unmanaged > 0)
      event(budget, "Warning", "UnmanagedPods",
            "Pods selected by this PodDisruptionBudget (selector: " +
                SelectorIndex::label_selector_of(budget).value().str() +
                ") were found to be unmanaged. As a result, the status of the PDB cannot be calculated "
                "correctly, which may result in undefined behavior. To account for these pods please set "
                "\".spec.minAvailable\" field of the PDB to an integer value.");
  }
  const auto now = clock().now();
  const auto disrupted = disruption::pending_disruptions(budget, pods, now);
  for (const auto& pod : disrupted.expired)
    event(pod, "Warning", "NotDeleted",
          "Pod was expected by PDB " + key.str() + " to be deleted but it wasn't");
  if (disrupted.look_again) enqueue_after(key, *disrupted.look_again - now + std::chrono::milliseconds(1));
  const auto demand = disruption::demand(budget, static_cast<std::int64_t>(pods.size()), scale.total);
  const auto healthy = disruption::healthy_count(pods, disrupted);
  co_return co_await write_status(kBudgets, budget,
                                  disruption::with_status(budget, demand, healthy, disrupted, now));
}

// The replicas that the controllers of these pods want, each asked once.
rt::Task<Result<DisruptionController::Scale>> DisruptionController::scale_of(std::vector<api::Object> pods) {
  Scale scale;
  std::set<std::string> asked;
  for (const auto& pod : pods) {
    const auto owner = controller_ref(pod);
    if (!owner) {
      ++scale.unmanaged;
      continue;
    }
    if (!asked.insert(std::string(owner.uid())).second) continue;
    api::Object scaled = deployment_of(std::string(pod.ns()), owner);
    if (scaled && !asked.emplace(scaled.uid()).second) continue;
    if (!scaled) {
      MK_CO_ASSIGN(scaled, co_await read_scale(pod));
    }
    scale.total += as_workload(scaled).spec().replicas().value_or(0);  // a Scale has this field too
  }
  co_return scale;
}

// Empty unless `owner` is a ReplicaSet of a Deployment. During a rollout several sets share its replicas.
api::Object DisruptionController::deployment_of(const std::string& ns, metav1::OwnerReference owner) {
  const auto set = cached_owner(sets_, ns, owner);
  return set ? cached_owner(deployments_, ns, controller_ref(set)) : api::Object();
}

// The Scale of the pod's controller. Without one the budget is unknown, and must allow nothing.
rt::Task<Result<api::Object>> DisruptionController::read_scale(api::Object pod) {
  const auto owner = controller_ref(pod);
  const auto kind = api::parse_gvk(owner.api_version(), owner.kind());
  const auto* resource = defined_.find(kind);
  if (resource == nullptr) resource = defined_.find_any_version(kind);
  const auto name = resource ? resource->gvr.qualified() : kind.kind + "." + kind.group;
  // A definition can gain the subresource later, so the server is asked about those that are not built in.
  const bool built_in = resource != nullptr && api::find_builtin(resource->gvr) != nullptr;
  if (resource == nullptr || (built_in && resource->subresource("scale") == nullptr))
    co_return Error(Reason::kNotFound, name + " does not implement the scale subresource");
  const api::Key key(std::string(pod.ns()), std::string(owner.name()));
  auto scale = co_await client().get_subresource(resource->gvr, key, "scale");
  if (scale.ok() ? scale->uid() == owner.uid() : !scale.error().is(Reason::kNotFound)) co_return scale;
  co_return Error(Reason::kNotFound, "found no controllers for pod \"" + std::string(pod.name()) +
                                         "\": " + name + " " + key.name +
                                         " is gone or does not implement the scale subresource");
}

StaleDisruptionController::StaleDisruptionController(Context& context_)
    : Controller(context_, "disruption-controller", 1),
      pods_(watch(kPods, [](const api::Object&, const api::Object& after) {
        return target_mark(after) ? Keys{after.key()} : Keys();
      })) {}

rt::Task<Result<void>> StaleDisruptionController::reconcile(api::Key key) {
  const auto pod = pods_.get(key);
  const auto mark = target_mark(pod);
  if (!mark) co_return ok();
  const auto since = time_of(mark.last_transition_time()).value_or(clock().now());
  const auto left = since + kStaleAfter - clock().now();
  if (left > rt::Duration::zero()) {
    enqueue_after(key, left);
    co_return ok();
  }
  auto changed = with_condition(pod, Condition("DisruptionTarget", "False", "", ""), clock().now());
  co_return co_await write_status(kPods, pod, std::move(changed));
}

}  // namespace mk::controller
