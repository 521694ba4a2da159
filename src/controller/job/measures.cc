#include "job/measures.h"

#include <fmt/format.h>

#include <chrono>

#include "kit/objects.h"

namespace mk::controller::job {

namespace {

// From 4 ms on, each twice the one before.
constexpr double kSyncSeconds[] = {0.004, 0.008, 0.016, 0.032, 0.064,  0.128,  0.256, 0.512,
                                   1.024, 2.048, 4.096, 8.192, 16.384, 32.768, 65.536};
constexpr Metric kSyncs{"job_controller_job_syncs_total", "counter", "The number of job syncs"};
constexpr Metric kDuration{"job_controller_job_sync_duration_seconds", "histogram",
                           "The time it took to sync a job", kSyncSeconds};
constexpr Metric kFinished{"job_controller_jobs_finished_total", "counter", "The number of finished jobs"};
constexpr Metric kPods{"job_controller_job_pods_finished_total", "counter",
                       "The number of finished Pods that are fully tracked"};

std::string mode_of(batchv1::Job job) {
  return metric_label("completion_mode",
                      job.spec().completion_mode().value_or(batchv1::CompletionMode::kNonIndexed).text());
}

}  // namespace

void Measures::looked(batchv1::Job job, std::string_view action, bool fine, rt::Duration took) {
  if (metrics_ == nullptr) return;
  const std::string labels =
      fmt::format("action=\"{}\",{},result=\"{}\"", action, mode_of(job), fine ? "success" : "error");
  metrics_->add(kSyncs, labels);
  metrics_->observe(kDuration, labels, std::chrono::duration<double>(took).count());
}

void Measures::written(batchv1::Job job, batchv1::Job before) {
  if (metrics_ == nullptr) return;
  const std::string mode = mode_of(job);
  const std::pair<const char*, std::int64_t> counts[] = {
      {"succeeded", job.status().succeeded() - before.status().succeeded()},
      {"failed", job.status().failed() - before.status().failed()}};
  for (const auto& [result, more] : counts) {
    if (more > 0)
      metrics_->add(kPods, fmt::format("{},result=\"{}\"", mode, result), static_cast<double>(more));
  }
  const auto end = final_condition(job);
  if (!end || final_condition(before)) return;
  metrics_->add(kFinished,
                fmt::format("{},{},result=\"{}\"", mode, metric_label("reason", end.reason()),
                            end.type() == batchv1::JobConditionType::kComplete ? "succeeded" : "failed"));
}

}  // namespace mk::controller::job
