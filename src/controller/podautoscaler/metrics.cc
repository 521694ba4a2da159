#include "podautoscaler/metrics.h"

#include <fmt/core.h>

#include "mk/api/quantity.h"
#include "mk/base/strings.h"

namespace mk::controller::podautoscaler {

namespace {

constexpr std::int64_t kDefaultCpu = 80;

using MetricType = Metric::Type;

// Reads what the type's own field of the spec has besides the target, which it returns.
autoscalingv2::MetricTarget read_source(autoscalingv2::MetricSpec spec, Metric& metric, Target& target) {
  if (metric.type == MetricType::kResource) {
    target.resource = spec.resource().name().text();
    return spec.resource().target();
  }
  if (metric.type == MetricType::kContainerResource) {
    target.resource = spec.container_resource().name().text();
    target.container = spec.container_resource().container();
    return spec.container_resource().target();
  }
  if (metric.type == MetricType::kPods) {
    metric.identifier = spec.pods().metric();
    return spec.pods().target();
  }
  if (metric.type == MetricType::kObject) {
    metric.identifier = spec.object().metric();
    metric.object = spec.object().described_object();
    return spec.object().target();
  }
  if (metric.type != MetricType::kExternal) return {};
  metric.identifier = spec.external().metric();
  return spec.external().target();
}

Metric read(autoscalingv2::MetricSpec spec) {
  Metric out;
  out.type = spec.type();
  Target target;
  const auto given = read_source(spec, out, target);
  const auto average = milli_of(given.average_value());
  // An Object target may hold both amounts, because the API's version 1 always has a value.
  const bool by_value = out.type == MetricType::kObject
                            ? given.type() == autoscalingv2::MetricTargetType::kValue
                            : out.type == MetricType::kExternal && !average;
  if (by_value) {
    out.value = milli_of(given.value());
    if (!out.value) return out;
  } else if (average) {
    target.average = *average;
  } else if (!out.from_adapter() && given.average_utilization()) {
    target.utilization = given.average_utilization();
  } else {
    return out;
  }
  out.target = std::move(target);
  return out;
}

// Writes what names the metric, and returns the place of its value.
api::Editor<autoscalingv2::MetricValueStatus> write_source(api::Editor<autoscalingv2::MetricStatus> status,
                                                           const Metric& metric) {
  if (metric.type == MetricType::kResource) {
    status.resource().name().set_text(metric.target->resource);
    return status.resource().current();
  }
  if (metric.type == MetricType::kContainerResource) {
    status.container_resource().name().set_text(metric.target->resource);
    status.container_resource().container().set(metric.target->container);
    return status.container_resource().current();
  }
  if (metric.type == MetricType::kPods) {
    status.pods().metric().set(metric.identifier);
    return status.pods().current();
  }
  if (metric.type == MetricType::kObject) {
    status.object().metric().set(metric.identifier);
    status.object().described_object().set(metric.object);
    return status.object().current();
  }
  status.external().metric().set(metric.identifier);
  return status.external().current();
}

}  // namespace

std::string Metric::name() const {
  if (from_adapter())
    return fmt::format("{} metric {}", object ? std::string(object.kind()) : to_lower(type.text()),
                       identifier.name());
  if (!target) return fmt::format("{} metric", type.text());
  return fmt::format("{} {}resource{}", target->resource, target->container.empty() ? "" : "container ",
                     target->utilization ? " utilization (percentage of request)" : "");
}

std::vector<Metric> metrics_of(autoscalingv2::HorizontalPodAutoscaler autoscaler) {
  std::vector<Metric> out;
  for (const auto metric : autoscaler.spec().metrics()) out.push_back(read(metric));
  if (out.empty()) out.emplace_back().target = Target{"cpu", "", kDefaultCpu, 0};
  return out;
}

void write_metric_status(api::Editor<autoscalingv2::MetricStatus> status, const Metric& metric,
                         const Proposal& measured) {
  status.type().set(metric.type);
  const auto current = write_source(status, metric);
  (metric.value ? current.value() : current.average_value()).set(api::Quantity::milli(measured.average));
  if (measured.utilization) current.average_utilization().set(*measured.utilization);
}

}  // namespace mk::controller::podautoscaler
