#pragma once

#include <optional>
#include <string>
#include <vector>

#include "podautoscaler/usage.h"

// The metrics of an autoscaler's spec, and how its status shows them. Pure.
namespace mk::controller::podautoscaler {

// Its views are valid as long as the autoscaler's object.
struct Metric {
  using Type = autoscalingv2::MetricSourceType;

  api::Enum<Type> type = Type::kResource;
  std::optional<Target> target;                // nullopt: the spec gives no target that fits the type
  std::optional<std::int64_t> value;           // a target of type Value, which replaces target->average
  autoscalingv2::MetricIdentifier identifier;  // of the types Pods, Object and External
  autoscalingv2::CrossVersionObjectReference object;  // of the type Object

  bool from_adapter() const { return type == Type::kPods || single_value(); }
  bool single_value() const { return type == Type::kObject || type == Type::kExternal; }
  std::string name() const;  // in messages: "cpu resource utilization (percentage of request)"
};

// CPU at 80 per cent where the spec  says nothing.
std::vector<Metric> metrics_of(autoscalingv2::HorizontalPodAutoscaler autoscaler);

// Writes an entry of status.currentMetrics.
void write_metric_status(api::Editor<autoscalingv2::MetricStatus> status, const Metric& metric,
                         const Proposal& measured);

}  // namespace mk::controller::podautoscaler
