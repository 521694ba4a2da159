#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kit/objects.h"
#include "mk/api/editors/autoscalingv2.h"
#include "mk/base/result.h"
#include "mk/controller/manager.h"
#include "mk/rt/clock.h"

// How many replicas a metric asks for (Kubernetes' documentation, "Horizontal Pod Autoscaling:
// algorithm details"). All pure. Amounts are in thousandths of the resource's unit.
namespace mk::controller::podautoscaler {

namespace autoscalingv2 = api::autoscalingv2;

// A metric that each pod has: of type Resource, ContainerResource, or Pods, which names no resource.
struct Target {
  std::string resource;                     // "cpu", "memory"
  std::string container;                    // "": the whole pod
  std::optional<std::int64_t> utilization;  // per cent of the requests, else
  std::int64_t average = 0;                 // per pod
};

// Around the target, within which nothing changes: a part of it.
struct Tolerance {
  double up = 0.1, down = 0.1;
};

struct Sample {
  std::int64_t value = 0;
  rt::WallTime at;
  rt::Duration window{0};
};
using Samples = std::map<std::string, Sample>;  // by pod name

std::optional<std::int64_t> milli_of(const std::optional<api::Quantity>& amount);
std::int64_t saturated_sum(std::int64_t a, std::int64_t b);

// The samples of PodMetrics; pods that lack the resource or the container are left out.
Samples samples_of(const std::vector<api::Object>& pod_metrics, const Target& target);

struct Proposal {
  std::int64_t replicas = 0;
  std::optional<std::int64_t> utilization;  // as measured
  std::int64_t average = 0;                 // for a Value target, the whole value
  rt::WallTime at;                          // of the newest sample
};

// kInvalid, with what the condition ScalingActive then says: no metrics, or a request is missing.
Result<Proposal> propose(const Target& target, std::int64_t current, const std::vector<api::Object>& pods,
                         Samples samples, const Tolerance& tolerance, rt::WallTime now,
                         const AutoscalerOptions& options = {});

// For a single value (types Object and External) and a target of type Value: the ready pods, in proportion.
Result<Proposal> propose_for_value(std::int64_t value, std::int64_t target, std::int64_t current,
                                   const std::vector<api::Object>& pods, const Tolerance& tolerance);
// For a single value and a target of type AverageValue. `running` is the scale's status.replicas.
Proposal propose_for_average(std::int64_t value, std::int64_t target, std::int64_t running,
                             const Tolerance& tolerance);

}  // namespace mk::controller::podautoscaler
