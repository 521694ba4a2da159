#include "podautoscaler/metrics.h"

#include <fmt/core.h>

#include "mk/api/quantity.h"
#include "mk/base/strings.h"

namespace mk::controller::podautoscaler {

namespace {

constexpr std::int64_t kDefaultCpu = 80;

Metric cpu_metric(std::int64_t utilization) {
  return {"Resource", Target{"cpu", "", utilization, 0}, {}, {}};
}

// The field that holds a metric of this type, in the spec and in the status.
std::string source_field(const std::string& type) {
  return type == "ContainerResource" ? "containerResource" : to_lower(type);
}

Metric read(const api::Json& metric) {
  Metric out;
  out.type = api::str(metric, "type");
  const api::Json* source = api::member(metric, source_field(out.type));
  if (source == nullptr) return out;
  if (out.type == "Pods" || out.single_value()) out.source = *source;
  Target target;
  target.resource = api::str(*source, "name");
  target.container = api::str(*source, "container");
  const auto average = milli_at(api::find(*source, "target.averageValue"));
  // An Object target may hold both amounts, because the API's version 1 always has a value.
  const bool by_value =
      out.type == "Object" ? api::str(*source, "target.type") == "Value" : out.type == "External" && !average;
  if (by_value) {
    out.value = milli_at(api::find(*source, "target.value"));
    if (!out.value) return out;
  } else if (average) {
    target.average = *average;
  } else if (!out.from_adapter() && api::find(*source, "target.averageUtilization") != nullptr) {
    target.utilization = api::num(*source, "target.averageUtilization");
  } else {
    return out;
  }
  out.target = std::move(target);
  return out;
}

}  // namespace

std::string Metric::name() const {
  if (from_adapter())
    return fmt::format("{} metric {}", api::str(source, "describedObject.kind", source_field(type)),
                       api::str(source, "metric.name"));
  if (!target) return type + " metric";
  return fmt::format("{} {}resource{}", target->resource, target->container.empty() ? "" : "container ",
                     target->utilization ? " utilization (percentage of request)" : "");
}

std::vector<Metric> metrics_of(const api::Json& autoscaler) {
  std::vector<Metric> out;
  for (const api::Json& metric : api::list(autoscaler, "spec.metrics")) out.push_back(read(metric));
  if (out.empty())
    out.push_back(cpu_metric(api::num(autoscaler, "spec.targetCPUUtilizationPercentage", kDefaultCpu)));
  return out;
}

api::Json metric_status(const Metric& metric, const Proposal& measured) {
  api::Json source = metric.source;
  api::erase(source, "target");
  if (!metric.from_adapter()) api::set(source, "name", api::text(metric.target->resource));
  if (!metric.target->container.empty()) api::set(source, "container", api::text(metric.target->container));
  api::set(source, metric.value ? "current.value" : "current.averageValue",
           api::text(api::Quantity::milli(measured.average).str()));
  if (measured.utilization) api::set(source, "current.averageUtilization", *measured.utilization);
  api::JsonObject status;
  status["type"] = metric.type;
  status[source_field(metric.type)] = std::move(source);
  return status;
}

}  // namespace mk::controller::podautoscaler
