#include "job/job_controller.h"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "kit/objects.h"
#include "mk/rt/all.h"

namespace mk::controller {

using api::resources::kJobs;
using api::resources::kPods;
using job::Stock;
using job::Verdict;

namespace {

const api::Gvk kKind{"batch", "v1", "Job"};
constexpr char kSelf[] = "kubernetes.io/job-controller";

// Pods with the tracking finalizer, by their Job; those without a controller under the namespace alone.
const std::string kTrackedBy = "tracked by job";
std::vector<std::string> tracked_index(const api::Object& pod) {
  if (!job::tracked(pod)) return {};
  const auto owner = controller_ref(pod);
  if (owner && owner.kind() != kKind.kind) return {};
  return {queue_text(api::Key(std::string(pod.ns()), std::string(owner.name())))};
}

bool is_ours(batchv1::Job job) {
  const auto manager = job.spec().managed_by();
  return manager.empty() || manager == kSelf;
}

}  // namespace

JobController::JobController(Context& context_)
    : PodOwnerController(context_, {"job-controller", kJobs, kKind}), measures_(context_.options.metrics) {
  context_.informers.indexed(kPods, kTrackedBy, tracked_index);
}

// Pods that lost their Job must lose the finalizer too, or they could never go.
void JobController::add_keys_of_pod(const api::Object& before, const api::Object& after, Keys& keys) {
  if (job::tracked(after) && controller_ref(after).uid().empty())
    keys.emplace_back(std::string(after.ns()), "");
}

std::int64_t JobController::size_of(const api::Object& job) const {
  return batchv1::Job(job).status().succeeded() + batchv1::Job(job).status().failed() +
         batchv1::Job(job).spec().parallelism().value_or(1);
}

rt::Task<Result<void>> JobController::reconcile(api::Key key) {
  const auto job = owners().get(key);
  if (!job) {
    expectations().forget(queue_text(key));
    co_return co_await untrack_left_over(key);
  }
  MK_CO_TRY(co_await untrack_left_over(key));
  if (!is_ours(job)) co_return ok();
  if (final_condition(job)) {
    co_return co_await untrack(pods().by_index(kTrackedBy, queue_text(key)));
  }
  std::function<bool(const api::Object&)> adoptable = [](const api::Object& pod) { return !pod.deleting(); };
  MK_CO_ASSIGN(auto owned, co_await claim_pods(job, std::move(adoptable), job::kTracking));
  const auto start = clock().mono();
  std::string_view action = "reconciling";
  auto done = co_await step(job, std::move(owned), action);
  measures_.looked(job, action, done.ok(), clock().mono() - start);
  co_return done;
}

rt::Task<Result<void>> JobController::step(api::Object job, std::vector<api::Object> pods,
                                           std::string_view& action) {
  const auto stock = job::take_stock(job, pods);
  const auto verdict = job::judge(job, stock, clock().now());
  // A pod that the cache does not show yet would outlive the Job's end.
  if (verdict && !may_count(job.key())) {
    enqueue_after(job.key(), std::chrono::seconds(1));
    co_return ok();
  }
  Change change;
  if (may_count(job.key()) && !job.deleting()) {
    change = co_await change_pods(job, stock, verdict);
    action = change.removed > 0 ? "pods_deleted" : change.created > 0 ? "pods_created" : "tracking";
  }

  auto step = job::settle(job, stock, verdict, change.created, change.removed, clock().now());
  MK_CO_TRY(co_await write(job, std::move(step.job)));
  MK_CO_TRY(co_await untrack(std::move(step.untrack)));
  if (const auto left = job::deadline_in(job, clock().now()); left && !verdict)
    enqueue_after(job.key(), std::max<rt::Duration>(*left, rt::Duration(0)));
  // Creation refused (quota, admission): try again with growing delay.
  if (!change.problem.reason.empty()) co_return Error(Reason::kUnknown, change.problem.message);
  co_return ok();
}

rt::Task<JobController::Change> JobController::change_pods(api::Object job, Stock stock, Verdict verdict) {
  Change change;
  if (verdict) {
    // Of a failed Job these count as failed; a successful one has no more use for them.
    if (verdict.kind == Verdict::Kind::kSuccess) {
      auto freed = co_await untrack(stock.active);
      if (!freed.ok()) co_return change;
    }
    change.removed = static_cast<std::int64_t>(stock.active.size());
    change.problem = co_await delete_pods(job, stock.active);
    co_return change;
  }
  auto todo = job::plan(job, stock, clock().now());
  if (todo.wait) enqueue_after(job.key(), *todo.wait);
  if (!todo.remove.empty()) {
    // Pods that are too many have not failed.
    if (const auto freed = co_await untrack(todo.remove); !freed.ok()) co_return change;
    change.removed = static_cast<std::int64_t>(todo.remove.size());
    change.problem = co_await delete_pods(job, std::move(todo.remove));
    co_return change;
  }
  if (todo.create.empty()) co_return change;
  co_return co_await create(job, std::move(stock), std::move(todo));
}

rt::Task<JobController::Change> JobController::create(api::Object job, Stock stock, job::Todo todo) {
  const int count = static_cast<int>(todo.create.size());
  auto indexes = std::make_shared<std::vector<std::int64_t>>(std::move(todo.create));
  auto shared = std::make_shared<Stock>(std::move(stock));
  std::function<api::Object(int)> make = [job, shared, indexes](int i) {
    return job::make_pod(job, *shared, (*indexes)[static_cast<std::size_t>(i)]);
  };
  Change change;
  int made = 0;
  change.problem = co_await create_pods(job, count, std::move(make), &made);
  change.created = made;
  co_return change;
}

rt::Task<Result<void>> JobController::write(api::Object before, api::Object after) {
  if (api::same_content(after, before)) co_return ok();
  MK_CO_ASSIGN(const auto written,
               co_await client().update(kJobs, std::move(after), "status", client::WriteOptions()));
  tell(written, before);
  measures_.written(written, before);
  co_return ok();
}

// Events about conditions that have just come.
void JobController::tell(const api::Object& job, batchv1::Job before) {
  using Type = batchv1::JobConditionType;
  using Status = corev1::ConditionStatus;
  const auto conditions = batchv1::Job(job).status().conditions();
  const auto turned = [&](Type type, Status status) {
    return api::condition_of(conditions, type).status() == status &&
           api::condition_of(before.status().conditions(), type).status() != status;
  };
  if (turned(Type::kSuspended, Status::kTrue)) event(job, "Normal", "Suspended", "Job suspended");
  if (turned(Type::kSuspended, Status::kFalse)) event(job, "Normal", "Resumed", "Job resumed");
  if (turned(Type::kComplete, Status::kTrue)) event(job, "Normal", "Completed", "Job completed");
  if (!turned(Type::kFailed, Status::kTrue)) return;
  const auto failed = api::condition_of(conditions, Type::kFailed);
  event(job, "Warning", std::string(failed.reason()), std::string(failed.message()));
}

rt::Task<Result<void>> JobController::untrack(std::vector<api::Object> pods) {
  auto outcome = std::make_shared<Result<void>>(ok());
  std::vector<rt::Task<>> tasks;
  for (const auto& pod : pods) {
    if (job::tracked(pod)) tasks.push_back(untrack_one(pod, outcome));
  }
  co_await rt::all(std::move(tasks));
  co_return *outcome;
}

rt::Task<> JobController::untrack_one(api::Object pod, std::shared_ptr<Result<void>> outcome) {
  const api::JsonObject metadata{{"uid", pod.uid()},
                                 {"$deleteFromPrimitiveList/finalizers", api::texts({job::kTracking})}};
  api::Json patch = api::JsonObject{{"metadata", metadata}};
  auto done = co_await client().patch(kPods, pod.key(), "", client::PatchType::kStrategicMerge,
                                      std::move(patch), client::WriteOptions());
  // A pod that is gone or has been replaced has no finalizer of ours.
  if (done.ok() || done.error().is(Reason::kNotFound) || done.error().is(Reason::kConflict)) co_return;
  *outcome = std::move(done).error();
}

// Nothing counts the pods of a Job that is gone, even if another Job has taken its name.
rt::Task<Result<void>> JobController::untrack_left_over(api::Key key) {
  std::vector<api::Object> left = pods().by_index(kTrackedBy, queue_text(key));
  const auto spare_pods_of = [&left](const api::Object& job) {
    std::erase_if(left, [&job](const api::Object& pod) { return controlled_by(pod, job.uid()); });
  };
  if (const auto cached = owners().get(key)) spare_pods_of(cached);
  if (left.empty()) co_return ok();
  if (!key.name.empty()) {
    const auto live = co_await client().get(kJobs, key);
    if (live.ok()) spare_pods_of(*live);
    if (!live.ok() && !live.error().is(Reason::kNotFound)) co_return live.error();
  }
  co_return co_await untrack(std::move(left));
}

}  // namespace mk::controller
