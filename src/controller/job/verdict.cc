#include <algorithm>
#include <boost/json/array.hpp>

#include "job/plan.h"
#include "kit/objects.h"

namespace mk::controller::job {
namespace {

Verdict make(Verdict::Kind kind, std::string_view reason, std::string_view message) {
  Verdict verdict;
  verdict.kind = kind;
  verdict.reason = reason;
  verdict.message = message;
  return verdict;
}

Verdict failure(std::string_view reason, std::string_view message) {
  return make(Verdict::Kind::kFailure, reason, message);
}

// What was decided before stays.
Verdict decided(batchv1::Job job) {
  const std::pair<batchv1::JobConditionType, Verdict::Kind> kinds[] = {
      {batchv1::JobConditionType::kFailureTarget, Verdict::Kind::kFailure},
      {batchv1::JobConditionType::kSuccessCriteriaMet, Verdict::Kind::kSuccess}};
  for (const auto& [type, kind] : kinds) {
    const auto condition = api::condition_of(job.status().conditions(), type);
    if (holds(condition)) return make(kind, condition.reason(), condition.message());
  }
  return {};
}

// Containers restarted in place count too.
bool restarted_too_often(batchv1::Job job, const Stock& stock) {
  if (job.spec().template_().spec().restart_policy() != corev1::RestartPolicy::kOnFailure) return false;
  std::int64_t restarts = 0;
  for (const corev1::Pod pod : stock.active) {
    for (const auto containers :
         {pod.status().init_container_statuses(), pod.status().container_statuses()}) {
      for (const auto container : containers) restarts += container.restart_count();
    }
  }
  const auto limit = job.spec().backoff_limit().value_or(6);
  return limit == 0 ? restarts > 0 : restarts >= limit;
}

Verdict judge_failure(batchv1::Job job, const Stock& stock, rt::WallTime now) {
  if (stock.fail_job) return failure("PodFailurePolicy", *stock.fail_job);
  if (stock.failed_total > job.spec().backoff_limit().value_or(6) || restarted_too_often(job, stock))
    return failure("BackoffLimitExceeded", "Job has reached the specified backoff limit");
  const auto left = deadline_in(job, now);
  if (left && *left <= rt::Duration(0))
    return failure("DeadlineExceeded", "Job was active longer than specified deadline");
  const auto failed = stock.failed_indexes.count();
  if (!stock.shape.per_index || failed == 0) return {};
  if (failed > job.spec().max_failed_indexes().value_or(INT64_MAX))
    return failure("MaxFailedIndexesExceeded",
                   "Job has exceeded the specified maximal number of failed indexes");
  if (failed + stock.completed.count() >= stock.shape.completions.value_or(0))
    return failure("FailedIndexes", "Job has failed indexes");
  return {};
}

Verdict judge_success(batchv1::Job job, const Stock& stock) {
  const auto success = [](std::string_view reason, std::string_view message) {
    return make(Verdict::Kind::kSuccess, reason, message);
  };
  const auto& completions = stock.shape.completions;
  if (stock.shape.indexed) {
    if (const auto rule = match_success(job, stock.completed, completions.value_or(0)))
      return success("SuccessPolicy", *rule);
  }
  const bool done = completions ? stock.succeeded_total >= *completions
                                : stock.succeeded_total > 0 && stock.active.empty() && stock.going.empty();
  if (!done) return {};
  return success("CompletionsReached", "Reached expected number of succeeded pods");
}

}  // namespace

std::optional<rt::Duration> deadline_in(batchv1::Job job, rt::WallTime now) {
  const auto started = time_of(job.status().start_time());
  if (!started || job.spec().suspend().is_true() || !job.spec().active_deadline_seconds())
    return std::nullopt;
  return *started + duration_of(job.spec().active_deadline_seconds().value_or(0)) - now;
}

Verdict judge(batchv1::Job job, const Stock& stock, rt::WallTime now) {
  if (auto before = decided(job)) return before;
  if (auto failed = judge_failure(job, stock, now)) return failed;
  return judge_success(job, stock);
}

}  // namespace mk::controller::job
