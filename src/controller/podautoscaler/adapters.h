#pragma once

#include "kit/defined_resources.h"
#include "podautoscaler/metrics.h"

// Metrics from adapters, which serve custom.metrics.k8s.io and external.metrics.k8s.io.
namespace mk::controller::podautoscaler {

// The path and query that ask for a metric, relative to the API's group and version. `pod_selector` selects
// the target's pods.
Result<std::string> adapter_query(const Metric& metric, std::string_view ns, std::string_view pod_selector,
                                  const DefinedResources& kinds);

// The values that the adapter returns, never none: by pod for a Pods metric, else their sum under the empty
// name. `get` and `metric` outlive the task.
rt::Task<Result<Samples>> ask_adapter(const AggregatedGet& get, const Metric& metric, std::string query);

}  // namespace mk::controller::podautoscaler
