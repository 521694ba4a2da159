#include "job/stock.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <unordered_map>
#include <unordered_set>

#include "kit/objects.h"
#include "mk/base/strings.h"

namespace mk::controller::job {

Shape::Shape(batchv1::Job job) {
  indexed = job.spec().completion_mode() == batchv1::CompletionMode::kIndexed;
  per_index = indexed && job.spec().backoff_limit_per_index().has_value();
  suspended = job.spec().suspend().is_true();
  replace_failed_only = job.spec().pod_replacement_policy() == batchv1::PodReplacementPolicy::kFailed;
  completions = job.spec().completions();
  parallelism = job.spec().parallelism().value_or(1);
}

bool tracked(const api::Object& pod) {
  return api::metadata_of(pod).finalizers().contains(kTracking);
}

std::optional<std::int64_t> index_of(const api::Object& pod) {
  const auto index = parse_int(pod.annotation(kIndex));
  return index && *index >= 0 ? index : std::nullopt;
}

bool ended_badly(const Shape& shape, const api::Object& pod) {
  const auto phase = corev1::Pod(pod).status().phase();
  if (phase == corev1::PodPhase::kFailed) return true;
  if (phase == corev1::PodPhase::kSucceeded || !pod.deleting()) return false;
  // Nobody will ever say of an unassigned pod that it failed.
  return !shape.replace_failed_only || corev1::Pod(pod).spec().node_name().empty();
}

namespace {

std::unordered_set<std::string_view> set_of_uids(api::List<std::string_view> uids) {
  return {uids.begin(), uids.end()};
}

rt::WallTime finished_at(const api::Object& pod) {
  std::optional<rt::WallTime> latest;
  for (const auto container : corev1::Pod(pod).status().container_statuses()) {
    const auto at = time_of(container.state().terminated().finished_at());
    if (at && (!latest || *at > *latest)) latest = at;
  }
  if (latest) return *latest;
  if (const auto ready =
          api::condition_of(corev1::Pod(pod).status().conditions(), corev1::PodConditionType::kReady);
      ready && !pod_ready(pod)) {
    if (const auto at = time_of(ready.last_transition_time())) return *at;
  }
  if (const auto at = time_of(corev1::Pod(pod).metadata().deletion_timestamp())) {
    return *at - duration_of(corev1::Pod(pod).metadata().deletion_grace_period_seconds().value_or(0));
  }
  return created_at(pod);
}

Failure failure_of(batchv1::Job job, const Shape& shape, const api::Object& pod) {
  Failure failure;
  failure.pod = pod;
  failure.match = match_failure(job, pod);
  failure.at = finished_at(pod);
  if (shape.indexed) failure.index = index_of(pod);
  failure.counted = parse_int(pod.annotation(kIndexFailures)).value_or(0) + (failure.counts() ? 1 : 0);
  failure.ignored = parse_int(pod.annotation(kIndexIgnored)).value_or(0) + (failure.counts() ? 0 : 1);
  return failure;
}

// Sorts a Job's pods into its stock.
class Taker {
 public:
  Taker(batchv1::Job job, Stock& stock)
      : job_(job),
        stock_(stock),
        known_succeeded_(set_of_uids(job.status().uncounted_terminated_pods().succeeded())),
        known_failed_(set_of_uids(job.status().uncounted_terminated_pods().failed())) {
    const auto limit = stock.shape.completions.value_or(0);
    if (!stock.shape.indexed) return;
    stock.completed = IndexSet::parse(job.status().completed_indexes(), limit);
    if (stock.shape.per_index) stock.failed_indexes = IndexSet::parse(job.status().failed_indexes(), limit);
  }

  void take(const api::Object& pod) {
    const bool bad = ended_badly(stock_.shape, pod);
    const bool good = !bad && corev1::Pod(pod).status().phase() == corev1::PodPhase::kSucceeded;
    if (!bad && !good && !pod.deleting()) {
      stock_.active.push_back(pod);
      if (pod_ready(pod)) ++stock_.ready;
    }
    if (pod.deleting() && !pod_finished(pod)) stock_.going.push_back(pod);
    if (bad || good) stock_.history.emplace_back(finished_at(pod), bad);
    if (good) take_succeeded(pod);
    if (bad) take_failed(pod);
  }

  void total() {
    sum_known();
    std::sort(stock_.history.begin(), stock_.history.end());
    std::erase_if(stock_.last_failure, [this](const auto& entry) { return stock_.resolved(entry.first); });

    auto& total = stock_.succeeded_total;
    if (stock_.shape.indexed) {
      total = stock_.completed.count();
    } else {
      total = job_.status().succeeded() + static_cast<std::int64_t>(known_succeeded_.size()) +
              static_cast<std::int64_t>(stock_.succeeded.size());
    }
    stock_.failed_total = job_.status().failed() + static_cast<std::int64_t>(known_failed_.size()) +
                          std::count_if(stock_.failed.begin(), stock_.failed.end(),
                                        [](const Failure& failure) { return failure.counts(); });
  }

 private:
  // Is its end in the status already, or none of this Job's business?
  bool recorded(const api::Object& pod) {
    if (!tracked(pod)) return true;
    if (known_succeeded_.count(pod.uid()) == 0 && known_failed_.count(pod.uid()) == 0) return false;
    still_tracked_.emplace(pod.uid());
    stock_.recorded.push_back(pod);
    return true;
  }

  bool counts_for_index(const std::optional<std::int64_t>& index) const {
    return !stock_.shape.indexed || (index && *index < stock_.shape.completions.value_or(0));
  }

  void take_succeeded(const api::Object& pod) {
    const auto index = index_of(pod);
    if (recorded(pod)) return;
    if (!counts_for_index(index)) {
      stock_.recorded.push_back(pod);
      return;
    }
    if (stock_.shape.indexed && !stock_.failed_indexes.contains(*index)) stock_.completed.add(*index);
    stock_.succeeded.push_back(pod);
  }

  void take_failed(const api::Object& pod) {
    auto failure = failure_of(job_, stock_.shape, pod);
    const bool counts = counts_for_index(failure.index);
    if (counts && failure.match.action == FailureAction::kFailJob && !stock_.fail_job)
      stock_.fail_job = failure.match.message;
    if (counts && stock_.shape.per_index) note_index(failure);
    if (recorded(pod)) return;
    if (counts) {
      stock_.failed.push_back(std::move(failure));
    } else {
      stock_.recorded.push_back(pod);
    }
  }

  void note_index(const Failure& failure) {
    const bool hopeless = failure.match.action == FailureAction::kFailIndex ||
                          failure.counted > job_.spec().backoff_limit_per_index().value_or(0);
    if (hopeless) {
      if (!stock_.completed.contains(*failure.index)) stock_.failed_indexes.add(*failure.index);
      return;
    }
    auto& last = stock_.last_failure[*failure.index];
    const auto attempts = [](const Failure& one) { return one.counted + one.ignored; };
    if (!last.pod || attempts(last) < attempts(failure)) last = failure;
  }

  // Uids in the status become numbers once their pod is seen without the finalizer, or not at all.
  void sum_known() {
    for (const auto uid : known_succeeded_) {
      if (still_tracked_.count(uid) == 0) stock_.counted_succeeded.emplace_back(uid);
    }
    for (const auto uid : known_failed_) {
      if (still_tracked_.count(uid) == 0) stock_.counted_failed.emplace_back(uid);
    }
  }

  batchv1::Job job_;
  Stock& stock_;
  std::unordered_set<std::string_view> known_succeeded_, known_failed_, still_tracked_;
};

}  // namespace

Stock take_stock(batchv1::Job job, const std::vector<api::Object>& pods) {
  Stock stock(job);
  Taker taker(job, stock);
  for (const auto& pod : pods) taker.take(pod);
  taker.total();
  return stock;
}

}  // namespace mk::controller::job
