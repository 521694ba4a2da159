#pragma once

#include <optional>
#include <string>
#include <vector>

#include "mk/api/json.h"
#include "podautoscaler/usage.h"

// The metrics of an autoscaler's spec, and how its status shows them. Pure.
namespace mk::controller::podautoscaler {

struct Metric {
  std::string type;                   // "Resource", "ContainerResource", "Pods", "Object" or "External"
  std::optional<Target> target;       // nullopt: the spec gives no target that fits the type
  api::Json source;                   // of the last three types: the spec's `pods`, `object` or `external`
  std::optional<std::int64_t> value;  // a target of type Value, which replaces target->average

  bool from_adapter() const { return !source.is_null(); }
  bool single_value() const { return type == "Object" || type == "External"; }
  std::string name() const;  // in messages: "cpu resource utilization (percentage of request)"
};

// CPU at 80 per cent where the spec (or the older form's targetCPUUtilizationPercentage) says nothing.
std::vector<Metric> metrics_of(const api::Json& autoscaler);

// An entry of status.currentMetrics.
api::Json metric_status(const Metric& metric, const Proposal& measured);

}  // namespace mk::controller::podautoscaler
