#include "podautoscaler/podautoscaler_controller.h"

#include <fmt/core.h>

#include <algorithm>

#include "kit/objects.h"
#include "mk/api/editors/autoscalingv1.h"
#include "podautoscaler/adapters.h"

namespace mk::controller {

using namespace podautoscaler;

namespace {

const api::Gvr kAutoscalers{"autoscaling", "v2", "horizontalpodautoscalers"};
const api::Gvr kPodMetrics{"metrics.k8s.io", "v1beta1", "pods"};

constexpr int kScaleAttempts = 5;
constexpr char kScaledToZero[] = "the HPA controller scaled the workload to zero";

// Our own writes of the status need no look.
std::vector<api::Key> changed_spec(const api::Object& before, const api::Object& after) {
  if (unchanged<api::AnyObject>(before, after, [](auto autoscaler) { return autoscaler.spec().as_value(); }))
    return {};
  return {(after ? after : before).key()};
}

}  // namespace

PodAutoscalerController::PodAutoscalerController(Context& context_)
    : Controller(context_, "horizontal-pod-autoscaler"),
      autoscalers_(watch(kAutoscalers, changed_spec)),
      pods_(cache(api::resources::kPods)),
      defined_(cache(kDefinitions)) {
  pods_.index_labels();
}

void PodAutoscalerController::say(Look& look, const char* type, bool status, std::string reason,
                                  std::string message) {
  look.after = with_condition(
      look.after, Condition(type, status ? "True" : "False", std::move(reason), std::move(message)),
      clock().now());
}

rt::Task<Result<void>> PodAutoscalerController::reconcile(api::Key key) {
  const auto autoscaler = autoscalers_.get(key);
  if (!autoscaler || autoscaler.deleting()) {
    states_.erase(key);
    co_return ok();
  }
  State& state = states_[key];
  if (state.uid != autoscaler.uid()) {
    state = State();
    state.uid = autoscaler.uid();
  }
  if (const auto now = clock().mono(); state.next <= now) {
    state.next = now + context().options.autoscaler.every;
  }
  enqueue_after(key, state.next - clock().mono());
  Look look{autoscaler, autoscaler, {}, {}, 0, 0, ""};
  co_await decide(look, state);
  if (api::same_content(look.after, autoscaler)) co_return ok();
  api::Object changed(std::move(look.after));
  const client::WriteOptions options;
  co_return client::ignore_not_found(
      co_await client().update(kAutoscalers, std::move(changed), "status", options));
}

Result<api::ResourceInfo> PodAutoscalerController::target_of(
    api::autoscalingv2::HorizontalPodAutoscaler autoscaler) const {
  const auto gvk = api::parse_gvk(autoscaler.spec().scale_target_ref().api_version(),
                                  autoscaler.spec().scale_target_ref().kind());
  const auto* info = defined_.find_any_version(gvk);
  if (info == nullptr)
    return Error(Reason::kNotFound,
                 fmt::format("no matches for kind \"{}\" in group \"{}\"", gvk.kind, gvk.group));
  return *info;
}

// What cannot be read ends the look, with the reason in a condition.
rt::Task<bool> PodAutoscalerController::find_scale(Look& look) {
  auto target = target_of(look.after);
  Result<api::Object> scale =
      target.ok() ? Result<api::Object>(api::Object()) : Result<api::Object>(target.error());
  if (target.ok()) {
    look.target = *target;
    const api::Key key(std::string(look.before.ns()), std::string(look.spec().scale_target_ref().name()));
    scale = co_await client().get_subresource(look.target.gvr, key, "scale");
  }
  if (!scale.ok()) {
    event(look.before, "Warning", "FailedGetScale", scale.error().message());
    say(look, "AbleToScale", false, "FailedGetScale",
        "the HPA controller was unable to get the target's current scale: " + scale.error().message());
    co_return false;
  }
  look.scale = std::move(*scale);
  look.current = look.desired = api::autoscalingv1::Scale(look.scale).spec().replicas();
  say(look, "AbleToScale", true, "SucceededGetScale",
      "the HPA controller was able to get the target's current scale");
  co_return true;
}

rt::Task<> PodAutoscalerController::decide(Look& look, State& state) {
  if (look.before.generation() != 0)
    look.change_status([&](auto status) { status.observed_generation().set(look.before.generation()); });
  if (!co_await find_scale(look)) co_return;
  const Limits limits{look.spec().min_replicas().value_or(1), look.spec().max_replicas()};
  const Behavior behavior = parse_behavior(look.after, context().options.autoscaler);
  const auto now = clock().now();
  state.history.forget(behavior, now);
  // What runs when nothing is remembered was recommended by somebody: windows begin with it.
  if (state.history.recommendations.empty()) state.history.recommendations.push_back({now, look.current});
  look.change_status([&](auto status) { status.current_replicas().set(look.current); });
  if (look.current != 0) state.scaled_to_zero = false;
  if (state.scaled_to_zero) say(look, "ScaledToZero", true, "ScaledToZero", kScaledToZero);
  // A target that a person scaled to zero is paused. One that this autoscaler scaled to zero is not.
  if (look.current == 0 &&
      !holds(api::condition_of(autoscalingv2::HorizontalPodAutoscaler(look.after).status().conditions(),
                               autoscalingv2::HorizontalPodAutoscalerConditionType::kScaledToZero))) {
    say(look, "ScalingActive", false, "ScalingDisabled",
        "scaling is disabled since the replica count of the target is zero");
    look.change_status([](auto status) { status.current_metrics().erase(); });
  } else if (look.current > limits.max) {
    look.desired = limits.max;
    look.why = "Current number of replicas above Spec.MaxReplicas";
  } else if (look.current < limits.min) {
    look.desired = limits.min;
    look.why = "Current number of replicas below Spec.MinReplicas";
  } else {
    std::int64_t proposed = look.current;
    if (!co_await measure(look, state, proposed)) co_return;
    const auto verdict = follow(look.current, proposed, limits, behavior, state.history, now);
    look.desired = verdict.replicas;
    if (look.desired < look.current) look.why = "All metrics below target";
    if (verdict.stabilized.empty())
      say(look, "AbleToScale", true, "ReadyForNewScale", "recommended size matches current size");
    else
      say(look, "AbleToScale", true, verdict.stabilized,
          verdict.stabilized == "ScaleDownStabilized" ? "recent recommendations were higher than current "
                                                        "one, applying the highest recent recommendation"
                                                      : "recent recommendations were lower than current one, "
                                                        "applying the lowest recent recommendation");
    say(look, "ScalingLimited", verdict.limited, verdict.reason, verdict.message);
  }
  if (look.desired != look.current) co_await rescale(look, state);
  look.change_status([&](auto status) { status.desired_replicas().set(look.desired); });
}

rt::Task<Result<Proposal>> PodAutoscalerController::ask(const Look& look, Metric metric, std::string selector,
                                                        std::vector<api::Object> pods) {
  const auto behavior = parse_behavior(look.after, context().options.autoscaler);
  if (!metric.target)
    co_return Error(Reason::kInvalid, metric.name() + " has no target value that fits its type");
  if (metric.from_adapter()) {
    MK_CO_ASSIGN(auto query, adapter_query(metric, look.before.ns(), selector, defined_));
    MK_CO_ASSIGN(auto values, co_await ask_adapter(context().options.get_metrics, metric, std::move(query)));
    if (!metric.single_value())
      co_return propose(*metric.target, look.current, pods, std::move(values), behavior.tolerance,
                        clock().now());
    const auto value = values.begin()->second.value;
    if (metric.value)
      co_return propose_for_value(value, *metric.value, look.current, pods, behavior.tolerance);
    co_return propose_for_average(value, metric.target->average,
                                  api::autoscalingv1::Scale(look.scale).status().replicas(),
                                  behavior.tolerance);
  }
  client::ListOptions options;
  options.label_selector = std::move(selector);
  auto listed = co_await client().list(kPodMetrics, std::string(look.before.ns()), std::move(options));
  if (!listed.ok())
    co_return Error(Reason::kInvalid,
                    fmt::format("failed to get {} utilization: unable to get metrics for resource {}: {}",
                                metric.target->resource, metric.target->resource, listed.error().message()));
  Samples samples = samples_of(listed->items, *metric.target);
  co_return propose(*metric.target, look.current, pods, std::move(samples), behavior.tolerance, clock().now(),
                    context().options.autoscaler);
}

// nullopt: the condition ScalingActive says why the pods cannot be used.
std::optional<std::vector<api::Object>> PodAutoscalerController::select_pods(Look& look, State& state) {
  const auto refuse = [&](const char* reason, const std::string& message) {
    event(look.before, "Warning", reason, message);
    say(look, "ScalingActive", false, reason, message);
    return std::nullopt;
  };
  const auto text = api::autoscalingv1::Scale(look.scale).status().selector();
  auto selector = api::LabelSelector::parse(text);
  if (text.empty()) return refuse("InvalidSelector", "the HPA target's scale is missing a selector");
  if (!selector.ok())
    return refuse("InvalidSelector", "the HPA target's selector is invalid: " + selector.error().message());
  state.selector = std::move(*selector);
  const std::string ns(look.before.ns());
  std::vector<api::Object> pods = pods_.matching(ns, state.selector);
  // Two autoscalers would undo each other's decisions.
  for (auto at = states_.lower_bound(api::Key(ns, "")); at != states_.end() && at->first.ns == ns; ++at) {
    const State& other = at->second;
    if (&other != &state && std::any_of(pods.begin(), pods.end(), [&other](const api::Object& pod) {
          return other.selector.matches(pod);
        }))
      return refuse("AmbiguousSelector",
                    fmt::format("pods by selector {} are controlled by multiple HPAs: {} and {}", text,
                                look.before.name(), at->first.name));
  }
  return pods;
}

// The most that any metric asks for. One that cannot be told keeps the rest from scaling down.
rt::Task<bool> PodAutoscalerController::measure(Look& look, State& state, std::int64_t& proposed) {
  const auto pods = select_pods(look, state);
  if (!pods) co_return false;
  const std::string text(api::autoscalingv1::Scale(look.scale).status().selector());
  const auto metrics = metrics_of(look.before);
  std::optional<std::int64_t> most;
  std::optional<std::pair<std::string, std::string>> failure;
  std::string leading;
  int failures = 0;
  api::Draft<autoscalingv2::HorizontalPodAutoscaler> draft(look.after);
  const auto shown =
      draft.status().current_metrics();  // kubectl pairs the entries with the spec's by position
  shown.clear();
  for (const Metric& metric : metrics) {
    auto answer = co_await ask(look, metric, text, *pods);
    if (!answer.ok()) {
      const std::string reason = fmt::format("FailedGet{}Metric", metric.type.text());
      event(look.before, "Warning", reason, answer.error().message());
      if (failures++ == 0) failure = {reason, answer.error().message()};
      shown.append().type().set_text("");
      continue;
    }
    write_metric_status(shown.append(), metric, *answer);
    if (most && *most >= answer->replicas) continue;
    most = answer->replicas;
    leading = metric.name();
  }
  look.after = draft.finish();
  if (failure && (!most || *most < look.current)) {
    event(look.before, "Warning", "FailedComputeMetricsReplicas",
          fmt::format("invalid metrics ({} invalid out of {}), first error is: {}", failures, metrics.size(),
                      failure->second));
    say(look, "ScalingActive", false, failure->first,
        "the HPA was unable to compute the replica count: " + failure->second);
    look.change_status([&](auto status) { status.desired_replicas().set(look.current); });
    co_return false;
  }
  proposed = *most;
  look.why = leading + " above target";
  say(look, "ScalingActive", true, "ValidMetricFound",
      "the HPA was able to successfully calculate a replica count from " + leading);
  co_return true;
}

// The target's controller writes its status all the time, and reading the metrics may have taken seconds.
rt::Task<Result<void>> PodAutoscalerController::write_scale(const Look& look) {
  api::Object scale = look.scale;
  for (int attempt = 1;; ++attempt) {
    auto changed = api::edited(api::autoscalingv1::Scale(scale),
                               [&look](auto& draft) { draft.spec().replicas().set(look.desired); });
    auto written =
        co_await client().update(look.target.gvr, std::move(changed), "scale", client::WriteOptions());
    if (written.ok()) co_return ok();
    if (!written.error().is(Reason::kConflict) || attempt == kScaleAttempts) co_return written.error();
    MK_CO_ASSIGN(scale, co_await client().get_subresource(look.target.gvr, scale.key(), "scale"));
    // The decision does not hold for another count, such as the zero that KEDA has just set.
    if (api::autoscalingv1::Scale(scale).spec().replicas() != look.current) co_return written.error();
  }
}

rt::Task<> PodAutoscalerController::rescale(Look& look, State& state) {
  const auto written = co_await write_scale(look);
  if (!written.ok()) {
    event(look.before, "Warning", "FailedRescale",
          fmt::format("New size: {}; reason: {}; error: {}", look.desired, look.why,
                      written.error().message()));
    say(look, "AbleToScale", false, "FailedUpdateScale",
        "the HPA controller was unable to update the target scale: " + written.error().message());
    look.desired = look.current;
    co_return;
  }
  const auto now = clock().now();
  say(look, "AbleToScale", true, "SucceededRescale",
      fmt::format("the HPA controller was able to update the target scale to {}", look.desired));
  event(look.before, "Normal", "SuccessfulRescale",
        fmt::format("New size: {}; reason: {}", look.desired, look.why));
  state.scaled_to_zero = look.desired == 0;
  if (state.scaled_to_zero) {
    say(look, "ScaledToZero", true, "ScaledToZero", kScaledToZero);
  } else {
    say(look, "ScaledToZero", false, "NotScaledToZero",
        "the HPA controller did not scale the workload to zero");
  }
  state.history.note_change(look.current, look.desired, now);
  look.change_status([&](auto status) { status.last_scale_time().set(rt::format_time(now)); });
}

}  // namespace mk::controller
