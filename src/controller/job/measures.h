#pragma once

#include <string_view>

#include "kit/objects.h"
#include "mk/base/metrics.h"
#include "mk/rt/clock.h"

namespace mk::controller::job {

// How Jobs fare, as job_controller_* metrics. Nothing is counted without a set.
class Measures {
 public:
  explicit Measures(MetricSet* metrics) : metrics_(metrics) {}

  // One look at a Job; `action`: "reconciling", "tracking", "pods_created" or "pods_deleted".
  void looked(batchv1::Job job, std::string_view action, bool fine, rt::Duration took);
  // What a write of the status says that it did not say before.
  void written(batchv1::Job job, batchv1::Job before);

 private:
  MetricSet* metrics_;
};

}  // namespace mk::controller::job
