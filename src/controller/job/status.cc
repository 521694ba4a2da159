#include "job/status.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "kit/objects.h"

namespace mk::controller::job {
namespace {

constexpr std::size_t kUncountedMost = 500;

using JobStatusEditor = api::Editor<batchv1::JobStatus>;

void put_condition(JobStatusEditor status, const Condition& condition, rt::WallTime now) {
  if (const auto changed = set_condition(status.conditions(), condition, now))
    changed->last_probe_time().set(rt::format_time(now));
}

// The two lists of uids, on their way from pods to numbers.
class Uncounted {
 public:
  // Without the uids that become numbers in this step.
  Uncounted(batchv1::UncountedTerminatedPods present, const Stock& stock)
      : succeeded_(without(present.succeeded(), stock.counted_succeeded)),
        failed_(without(present.failed(), stock.counted_failed)) {}

  bool full() const { return succeeded_.size() + failed_.size() >= kUncountedMost; }
  bool empty() const { return succeeded_.empty() && failed_.empty(); }
  void note_succeeded(const api::Object& pod) { succeeded_.emplace_back(pod.uid()); }
  void note_failed(const api::Object& pod) { failed_.emplace_back(pod.uid()); }

  void store(api::Editor<batchv1::UncountedTerminatedPods> lists) const {
    lists.erase();
    lists.create();
    for (const auto& uid : succeeded_) lists.succeeded().append().set(uid);
    for (const auto& uid : failed_) lists.failed().append().set(uid);
  }

 private:
  static std::vector<std::string> without(api::List<std::string_view> uids,
                                          const std::vector<std::string>& counted) {
    auto kept = api::to_strings(uids);
    std::erase_if(kept, [&counted](const std::string& uid) {
      return std::ranges::find(counted, uid) != counted.end();
    });
    return kept;
  }

  std::vector<std::string> succeeded_, failed_;
};

bool awaits_successor(const Stock& stock, const Failure& failure) {
  if (!stock.shape.per_index || !failure.index) return false;
  const auto last = stock.last_failure.find(*failure.index);
  if (last == stock.last_failure.end() || last->second.pod.uid() != failure.pod.uid()) return false;
  // A successor that failed too would be the last failure itself.
  return std::none_of(stock.active.begin(), stock.active.end(),
                      [&failure](const api::Object& pod) { return index_of(pod) == failure.index; });
}

// Notes what has ended. False: pods are left that this step could not take.
bool note_ended(const Stock& stock, bool ending, Uncounted& uncounted, Step& step) {
  step.untrack = stock.recorded;
  bool all = true;
  for (const auto& pod : stock.succeeded) {
    if (!stock.shape.indexed) {
      if (uncounted.full()) return false;
      uncounted.note_succeeded(pod);
    }
    step.untrack.push_back(pod);
  }
  for (const auto& failure : stock.failed) {
    if (!ending && awaits_successor(stock, failure)) {
      all = false;
      continue;
    }
    if (failure.counts()) {
      if (uncounted.full()) return false;
      uncounted.note_failed(failure.pod);
    }
    step.untrack.push_back(failure.pod);
  }
  return all;
}

void follow_suspension(batchv1::JobStatus present, JobStatusEditor status, const Stock& stock,
                       rt::WallTime now) {
  const bool was = api::is_true(present.conditions(), batchv1::JobConditionType::kSuspended);
  if (stock.shape.suspended) {
    put_condition(status, Condition("Suspended", "True", "JobSuspended", "Job suspended"), now);
    status.start_time().erase();
  } else {
    if (was) put_condition(status, Condition("Suspended", "False", "JobResumed", "Job resumed"), now);
    if (was || present.start_time().empty()) status.start_time().set(rt::format_time(now));
  }
}

void follow_verdict(batchv1::JobStatus present, JobStatusEditor status, const Verdict& verdict,
                    bool all_ended, rt::WallTime now) {
  if (present.start_time().empty()) status.start_time().set(rt::format_time(now));
  const bool success = verdict.kind == Verdict::Kind::kSuccess;
  put_condition(
      status,
      Condition(success ? "SuccessCriteriaMet" : "FailureTarget", "True", verdict.reason, verdict.message),
      now);
  if (!all_ended) return;
  put_condition(status, Condition(success ? "Complete" : "Failed", "True", verdict.reason, verdict.message),
                now);
  // The start may have been read from the clock of another server.
  const auto ended = std::max(rt::format_time(now), std::string(present.start_time()));
  if (success) status.completion_time().set(ended);
}

void put_indexes(JobStatusEditor status, const Stock& stock) {
  if (!stock.shape.indexed) return;
  api::set_unless_empty(status.completed_indexes(), stock.completed.str());
  api::set_unless_zero(status.succeeded(), stock.completed.count());
  if (stock.shape.per_index) status.failed_indexes().set(stock.failed_indexes.str());
}

}  // namespace

Step settle(const api::Object& job, const Stock& stock, const Verdict& verdict, std::int64_t created,
            std::int64_t removed, rt::WallTime now) {
  Step step;
  const auto present = batchv1::Job(job).status();
  api::Draft<batchv1::Job> draft(job);
  const auto status = draft.status();
  if (!stock.shape.indexed)
    api::set_unless_zero(status.succeeded(), present.succeeded() + std::ssize(stock.counted_succeeded));
  api::set_unless_zero(status.failed(), present.failed() + std::ssize(stock.counted_failed));
  Uncounted uncounted(present.uncounted_terminated_pods(), stock);
  const bool all_noted = note_ended(stock, bool(verdict) || job.deleting(), uncounted, step);
  if (job.deleting()) {
    // No count is awaited any more, and the finalizer would keep the pods of a lost node for ever.
    for (const auto* pods : {&stock.active, &stock.going})
      step.untrack.insert(step.untrack.end(), pods->begin(), pods->end());
  }
  uncounted.store(status.uncounted_terminated_pods());
  put_indexes(status, stock);
  const auto active = static_cast<std::int64_t>(stock.active.size()) + created - removed;
  api::set_unless_zero(status.active(), active);
  status.ready().set(removed > 0 && stock.shape.suspended ? 0 : std::min<std::int64_t>(stock.ready, active));
  status.terminating().set(static_cast<std::int64_t>(stock.going.size()) + removed);

  if (!job.deleting() && !verdict) follow_suspension(present, status, stock, now);
  const bool all_ended =
      all_noted && uncounted.empty() && step.untrack.empty() && stock.active.empty() && stock.going.empty();
  if (verdict) follow_verdict(present, status, verdict, all_ended, now);
  step.job = draft.finish();
  return step;
}

}  // namespace mk::controller::job
