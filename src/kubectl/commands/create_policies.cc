#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "commands/choose_targets.h"
#include "commands/commands.h"
#include "commands/write.h"
#include "mk/api/quantity.h"
#include "mk/api/selector.h"
#include "mk/base/strings.h"

// `create` for disruption budgets and priority classes, and `autoscale`.
namespace mk::kubectl {

using api::Json;
using api::JsonArray;

namespace {

Result<Json> selector_object(const std::string& text) {
  using Op = api::LabelSelector::Op;
  MK_ASSIGN(const auto selector, api::LabelSelector::parse(text));
  api::JsonObject labels;
  JsonArray expressions;
  for (const auto& [key, op, values] : selector.requirements()) {
    if (op == Op::kGreater || op == Op::kLess) return usage_error("a label selector cannot compare numbers");
    if (op == Op::kIn && values.size() == 1 && labels.emplace(key, values[0]).second) continue;
    const char* name = op == Op::kIn       ? "In"
                       : op == Op::kNotIn  ? "NotIn"
                       : op == Op::kExists ? "Exists"
                                           : "DoesNotExist";
    api::JsonObject expression{{"key", api::text(key)}, {"operator", name}};
    if (!values.empty()) expression["values"] = api::texts(values);
    expressions.push_back(std::move(expression));
  }
  api::JsonObject out;
  if (!labels.empty()) out["matchLabels"] = std::move(labels);
  if (!expressions.empty()) out["matchExpressions"] = std::move(expressions);
  return Json(std::move(out));
}

}  // namespace

Result<int> run_create_disruption_budget(Invocation& call) {
  Creation create(call);
  std::string available, unavailable, selector;
  call.flags.text("min-available", 0, available)
      .text("max-unavailable", 0, unavailable)
      .text("selector", 0, selector);
  MK_TRY(create.parse());
  if (selector.empty()) return usage_error("a selector must be specified");
  if (available.empty() && unavailable.empty())
    return usage_error("one of min-available or max-unavailable must be specified");
  if (!available.empty() && !unavailable.empty())
    return usage_error("min-available and max-unavailable cannot be both specified");
  const std::string& wanted = available.empty() ? unavailable : available;
  const char* flag = available.empty() ? "max-unavailable" : "min-available";
  const auto number = parse_int(wanted.substr(0, wanted.size() - (wanted.ends_with('%') ? 1 : 0)));
  if (!number || *number < 0) return usage_error("invalid format specified for {}", flag);
  MK_ASSIGN(Json parsed, selector_object(selector));
  Json budget = named("policy/v1", "PodDisruptionBudget", create.name);
  api::set(budget, available.empty() ? "spec.maxUnavailable" : "spec.minAvailable", number_or_text(wanted));
  api::set(budget, "spec.selector", std::move(parsed));
  api::set(
      budget, "status",
      constant_json(R"({"currentHealthy":0,"desiredHealthy":0,"disruptionsAllowed":0,"expectedPods":0})"));
  return create.send(std::move(budget));
}

Result<int> run_create_priority_class(Invocation& call) {
  Creation create(call);
  std::int64_t value = 0;
  bool is_default = false;
  std::string description, preemption = "PreemptLowerPriority";
  call.flags.number("value", 0, value)
      .boolean("global-default", 0, is_default)
      .text("description", 0, description)
      .text("preemption-policy", 0, preemption);
  MK_TRY(create.parse());
  Json made = named("scheduling.k8s.io/v1", "PriorityClass", create.name);
  auto& fields = made.as_object();
  fields["value"] = value;
  fields["preemptionPolicy"] = api::text(preemption);
  if (is_default) fields["globalDefault"] = true;
  if (!description.empty()) fields["description"] = api::text(description);
  return create.send(std::move(made));
}

namespace {

// "70%" of what pods request, or an amount; a bare number counts thousandths of a processor, or mebibytes.
Result<Json> scaling_metric(const char* resource, const std::string& wanted) {
  Json metric = constant_json(R"({"type":"Resource","resource":{"target":{"type":"Utilization"}}})");
  api::set(metric, "resource.name", resource);
  if (wanted.ends_with('%')) {
    const std::string digits = wanted.substr(0, wanted.size() - 1);
    const auto percent = parse_int(digits);
    if (!percent || *percent < 0) return usage_error("invalid percentage value: " + digits);
    api::set(metric, "resource.target.averageUtilization", *percent);
    return metric;
  }
  const bool bare = wanted.find_first_not_of("0123456789.") == std::string::npos;
  const bool cpu = std::string_view(resource) == "cpu";
  const auto amount = api::Quantity::parse(wanted + (!bare ? "" : cpu ? "m" : "Mi"));
  if (!amount) return usage_error("invalid resource {} value: {}", resource, wanted);
  api::set(metric, "resource.target.type", "AverageValue");
  api::set(metric, "resource.target.averageValue", api::text(amount->str()));
  return metric;
}

}  // namespace

Result<int> run_autoscale(Invocation& call) {
  FileFlags files;
  WriteFlags flags;
  std::int64_t least = -1, most = -1, percent = -1;
  std::string name, cpu, memory;
  files.bind(call.flags);
  flags.bind(call, "kubectl-autoscale");
  call.flags.number("min", 0, least)
      .number("max", 0, most)
      .number("cpu-percent", 0, percent)
      .text("cpu", 0, cpu)
      .text("memory", 0, memory)
      .text("name", 0, name);
  MK_TRY(call.parse());
  MK_TRY(flags.check());
  if (percent > 0)
    call.io.err
        << "Flag --cpu-percent has been deprecated, Use --cpu with percentage or resource quantity format "
           "(e.g., '70%' for utilization or '500m' for milliCPU).\n";
  if (most == -1) return usage_error("required flag(s) \"max\" not set");
  if (most < 1) return usage_error("--max=MAXPODS is required and must be at least 1, max: {}", most);
  if (most < least)
    return usage_error("--max=MAXPODS must be larger or equal to --min=MINPODS, max: {}, min: {}", most,
                       least);
  if (percent > 0 && !cpu.empty()) return usage_error("--cpu-percent and --cpu are mutually exclusive");
  if (percent > 0) cpu = fmt::format("{}%", percent);
  JsonArray metrics;
  for (const char* resource : {"cpu", "memory"}) {
    const std::string& wanted = std::string_view(resource) == "cpu" ? cpu : memory;
    if (wanted.empty()) continue;
    MK_ASSIGN(Json metric, scaling_metric(resource, wanted));
    metrics.push_back(std::move(metric));
  }
  MK_ASSIGN(Session * session, call.connect());
  TargetRules rules;
  rules.names_required = true;
  MK_ASSIGN(const auto found, given_objects(call, *session, files, rules));
  for (const auto& [target, object] : found) {
    const auto& below = target.resource->subresources;
    if (std::none_of(below.begin(), below.end(), [](const auto& each) { return each.name == "scale"; }))
      return usage_error(
          "cannot autoscale a {}: could not find scale subresource for {}/{}, Resource={} in discovery "
          "information",
          target.resource->kind, target.resource->gvr.group, target.resource->gvr.version,
          target.resource->gvr.resource);
    Json scaler = named("autoscaling/v2", "HorizontalPodAutoscaler", name.empty() ? target.name : name);
    api::set(scaler, "spec.scaleTargetRef.apiVersion", api::text(target.resource->gvr.api_version()));
    api::set(scaler, "spec.scaleTargetRef.kind", api::text(target.resource->kind));
    api::set(scaler, "spec.scaleTargetRef.name", api::text(target.name));
    api::set(scaler, "spec.maxReplicas", most);
    api::set(scaler, "status.desiredReplicas", 0);
    if (least > 0) api::set(scaler, "spec.minReplicas", least);
    if (!metrics.empty()) api::set(scaler, "spec.metrics", metrics);
    MK_TRY(create_and_report(call, flags, std::move(scaler), "autoscaled"));
  }
  return 0;
}

}  // namespace mk::kubectl
