#include "mk/backup/service.h"

#include <algorithm>
#include <boost/json/object.hpp>
#include <deque>

#include "destination/ledger.h"
#include "destination/password.h"
#include "destination/saved_credentials.h"
#include "destination/turn.h"
#include "jobs.h"
#include "mk/api/node_ready.h"
#include "mk/api/record.h"
#include "mk/api/resource.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/backup/object_report.h"
#include "mk/backup/operation_result.h"
#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/base/log.h"
#include "mk/client/informer.h"
#include "mk/rt/contain.h"
#include "operations/operation_steps.h"
#include "operations/restore.h"
#include "restoring/browser.h"
#include "schedule.h"
#include "site_restore.h"

namespace mk::backup {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

constexpr std::size_t kJobsKept = 32;
constexpr char kCancelledJob[] = "the job was cancelled";
// The nodes of a site that has just been switched on need a moment to become Ready.
constexpr rt::Duration kAfterStart = minutes(2), kLookAgain = Schedule::kLookAgain,
                       kPendingPoll = Schedule::kPoll;

class BackupService : public Service {
 public:
  explicit BackupService(const Server& server) : server_(server), status_(server.options) {}

  rt::Task<Result<void>> start() override {
    co_await settle_marks();
    operations_.on_change([this](const api::Object& before, const api::Object& after) {
      if (!before || !after || before.deleting() != after.deleting()) look_again();
    });
    plans_.on_change([this](const api::Object& before, const api::Object& after) {
      if (!before || !after) look_again();
    });
    tasks_.spawn("watch volume operations", watch_operations());
    co_return server_.options.backup_destinations.empty() && status_.marks_error.empty() ? ok()
                                                                                         : start_tasks();
  }

  rt::Task<> stop() override {
    is_stopped_ = true;
    browser_.close_all();
    return tasks_.stop();
  }

  std::string metrics() const override { return status_.metrics(); }

  rt::Task<Result<api::Json>> operate(apiserver::OperationCall call) override {
    if (Browser::answers(call)) co_return co_await browser_.operate(std::move(call), tasks_);
    if (call.method == "POST" && is_job_verb(call.rest)) {
      Request request{std::move(call.rest), std::move(call.body)};
      if (request.verb == kOperationVerb) request.operations = operations_like(request.body);
      co_return add_job(std::move(request));
    }
    if (call.method == "POST" && call.rest == "change-password") {
      Activity unseen;
      const Run run{server_, unseen};
      auto changed = co_await change_password(run);
      status_.report(started_, now());
      co_return changed;
    }
    if (call.method == "POST" &&
        (call.rest == "list" || call.rest == "sealed-password" || call.rest == "cancel"))
      co_return add_job({std::move(call.rest), {}}, true);
    if (call.method == "POST" && call.rest.starts_with("plan-") && is_volume_verb(call.rest.substr(5)))
      co_return add_job({call.rest.substr(5), std::move(call.body), true});
    if (call.method == "GET" && call.rest.empty()) co_return co_await summarize();
    if (call.method != "GET" && call.method != "DELETE")
      co_return Error(Reason::kMethodNotAllowed,
                      "the server knows no such job; use the command of the server's own release");
    const auto found = std::ranges::find(jobs_, call.rest, [](const auto& each) { return each->id; });
    if (found == jobs_.end())
      co_return Error(Reason::kNotFound,
                      "this server does not know the job, so it has restarted. It continues restores and "
                      "moves by itself");
    // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): the list may change meanwhile
    const std::shared_ptr<Job> job = *found;
    if (call.method == "DELETE" && !job->request.has_begun) job->request.is_withdrawn = true;
    // The answer waits a moment for the end, so that a client can poll without a pause.
    if (!job->result) co_await clock().wait_until(job_ended_, clock().mono() + seconds(1));
    api::JsonObject out{{"id", job->id},
                        {"finished", job->result.has_value()},
                        {"withdrawn", job->request.is_withdrawn},
                        {"operations", api::texts(job->request.operations)},
                        {"notes", api::texts(job->request.notes)}};
    if (!job->result)
      out.insert(
          {{"activity", activity_.text}, {"doneBytes", activity_.done}, {"totalBytes", activity_.total}});
    if (job->result && job->result->ok()) out["result"] = **job->result;
    if (job->result && !job->result->ok()) out["error"] = job->result->error().message();
    co_return api::Json(std::move(out));
  }

 private:
  struct Job {
    std::string id;
    Request request;
    bool is_immediate = false;  // It needs no turn.
    std::optional<Result<api::Json>> result = {};

    bool waits() const { return !result && !is_immediate; }
    bool is_urgent() const { return waits() && is_volume_verb(request.verb); }
  };

  std::vector<Schedule::Job> queue() const {
    std::vector<Schedule::Job> out(jobs_.size());
    for (std::size_t i = 0; i < jobs_.size(); ++i)
      if (jobs_[i]->waits())
        out[i] = jobs_[i]->is_urgent() ? Schedule::Job::kOperation : Schedule::Job::kBackup;
    return out;
  }

  // A repeated command joins its operation, which may have ended by the time of the job.
  std::vector<std::string> operations_like(const api::Json& body) const {
    const auto spec = api::record::decode<volumes::OperationSpec>(body);
    for (const api::Object& each : operations_.all())
      if (const auto other = volumes::read_operation(each);
          spec.ok() && other.ok() && other->spec == *spec && !other->is_deleted &&
          other->status.phase < volumes::Phase::kCancelling && !other->status.has_failed &&
          other->status.cluster == server_.files.cluster_id)
        return {other->name};
    return {};
  }

  rt::Clock& clock() const { return *server_.process.clock; }
  api::Seconds now() const { return api::Seconds(seconds(server_.process.now_seconds())); }

  Result<void> start_tasks() {
    if (is_stopped_) return Error(Reason::kServiceUnavailable, "the server is stopping");
    if (has_tasks_) return ok();
    const instance::Options& options = server_.options;
    MK_TRY(make_dirs(options.paths().backup(), 0700));
    MK_TRY(remove_tree(options.paths().backup() + "/transit"));
    if (!options.backup_destinations.empty()) MK_TRY(ensure_password(server_));
    tasks_.spawn("run backup jobs", work());
    if (!options.backup_destinations.empty() && !options.is_copy)
      tasks_.spawn("record revocations in the destinations", keep_saving_credentials(server_));
    tasks_.spawn("report backups", keep_reporting());
    tasks_.spawn("cancel volume operations", keep_cancelling());
    has_tasks_ = true;
    return ok();
  }

  void look_again() {
    if (const auto started = start_tasks(); !started.ok() && !is_stopped_)
      Log("node").warn("cannot run volume operations", "error", started.error().message());
    schedule_.has_news = true;
    job_added_.notify_all();
  }

  rt::Task<> watch_operations() {
    const Run run{server_, activity_};
    operations_.start(tasks_);
    if (!server_.options.backup_destinations.empty()) plans_.start(tasks_);
    (void)co_await fetch_shared_password(
        run);  // It seals the Secret of v1.37.3+mk.5, and each job repeats it.
    if (const auto seen = co_await find_unfinished(run); !seen.ok() || *seen != Unfinished()) look_again();
  }

  // A cancellation releases pods, so it does not wait for the running job.
  rt::Task<> keep_cancelling() {
    const Run run{server_, activity_};
    for (;;) {
      std::vector<Operation> running;
      for (const api::Object& each : operations_.all())
        if (auto read = volumes::read_operation(each); read.ok() && !read->status.has_ended())
          running.push_back(std::move(*read));
      for (const Operation& operation : running) (void)co_await drive(run, operation, Reach::kCancellation);
      co_await (running.empty() ? job_added_.wait() : clock().sleep_for(kPendingPoll));
    }
  }

  Result<api::Json> add_job(Request request, bool is_immediate = false) {
    // A client may still have to fetch the result of a recent job.
    const auto oldest =
        std::ranges::find_if(jobs_, [](const auto& each) { return each->result.has_value(); });
    if (jobs_.size() >= 2 * kJobsKept && oldest != jobs_.end()) jobs_.erase(oldest);
    if (request.verb != "cancel" && std::ranges::count_if(jobs_, [](const auto& each) {
                                      return !each->result;
                                    }) >= std::ptrdiff_t{kJobsKept})
      return Error(Reason::kTooManyRequests, "too many backup jobs are waiting");
    MK_TRY(start_tasks());
    const auto job = std::make_shared<Job>(Job{random_token(16), std::move(request), is_immediate});
    jobs_.push_back(job);
    if (job->is_urgent()) own_plea_ = Plea::kYield;
    if (is_immediate) tasks_.spawn("answer a question about backups", answer(job));
    job_added_.notify_all();
    return api::Json(api::JsonObject{{"id", job->id}});
  }

  rt::Task<> answer(std::shared_ptr<Job> job) {
    Activity unseen;
    const Run run{server_, unseen};
    const std::string& verb = job->request.verb;
    job->request.has_begun = true;
    job->result = co_await rt::contain("backup", "job",
                                       verb == "list"              ? describe_backups(run)
                                       : verb == "sealed-password" ? describe_password(run)
                                                                   : cancel_jobs(run));
    job_ended_.notify_all();
    status_.report(started_, now());
  }

  // A VolumeOperation has its own cancellation, which an administrator must choose by its name.
  rt::Task<Result<api::Json>> cancel_jobs(const Run& run) {
    std::vector<std::string> cancelled, operations;
    for (const auto& job : jobs_) {
      if (!job->waits() ||
          (job->is_urgent() && job->request.has_begun && job->request.verb != kRestoreObjectsVerb))
        continue;
      job->request.is_withdrawn = true;
      cancelled.push_back(job->request.verb == kOperationVerb
                              ? "a move, restore or undelete that had not begun"
                              : "the job `" + job->request.verb + "`");
      if (job != running_) job->result = Error(Reason::kConflict, kCancelledJob);
    }
    if (is_interruptible_ && !running_) cancelled.emplace_back("the scheduled backup");
    if (is_interruptible_) plea_ = Plea::kCancel;
    job_added_.notify_all();
    job_ended_.notify_all();
    MK_CO_ASSIGN(const bool is_elsewhere, co_await plead(run, Plea::kCancel));
    if (is_elsewhere) cancelled.emplace_back("the backup or check of another server, if it runs one");
    MK_CO_ASSIGN(const auto unfinished, co_await unfinished_operations(run));
    for (const Operation& each : unfinished) operations.push_back(way_out(each));
    for (const StoredPlan& each : status_.plans)
      if (!running_ && each.plan.phase == NamespacePlan::Phase::kRunning) operations.push_back(way_out(each));
    co_return api::Json(
        api::JsonObject{{"cancelled", api::texts(cancelled)}, {"operations", api::texts(operations)}});
  }

  // Returns when the running backup or check must stop.
  rt::Task<> watch_for_plea(const Run& run) {
    for (; plea_ == Plea::kNone; co_await clock().wait_until(job_added_, clock().mono() + kPendingPoll)) {
      Unfinished seen;
      if (schedule_.has_news || schedule_.unfinished != seen)
        seen = (co_await find_unfinished(run)).value_or(seen);
      if (!schedule_.must_yield(queue(), seen)) continue;
      plea_ = std::max(plea_, Plea::kYield);
      schedule_.has_news = true;
      co_return;
    }
  }

  // There is no result if the job has given way to an urgent one.
  rt::Task<std::optional<Result<api::Json>>> run_job(const Run& run, rt::Task<Result<api::Json>> job,
                                                     bool is_urgent) {
    std::optional<Result<api::Json>> result;
    plea_ = Plea::kNone;
    is_interruptible_ = !is_urgent;
    may_have_turn_ = true;
    run.waited = schedule_.pod_waits;
    auto work =
        rt::store_into(rt::contain("backup", "job", in_turn(run, std::move(job), own_plea_, plea_)), result);
    if (is_urgent)
      co_await std::move(work);
    else
      co_await rt::race(std::move(work), watch_for_plea(run));
    is_interruptible_ = false;
    own_plea_ = Plea::kNone;
    run.control.get()->stop = true;
    if (!result && plea_ == Plea::kCancel) result = Error(Reason::kConflict, kCancelledJob);
    // The server that has asked for the turn needs a moment to take it.
    if (!result) schedule_.resume_at = clock().mono() + 3 * kPendingPoll;
    activity_ = {};
    status_.save();
    co_await report(run, true);
    co_return result;
  }

  rt::Task<> release_turn(const Run& run) {
    if (!schedule_.keeps_turn() && std::exchange(may_have_turn_, false)) co_await end_turn(run);
  }

  // Another server may have made the newest backup.
  rt::Task<Result<api::Json>> summarize() {
    Activity unseen;
    const Run run{server_, unseen};
    co_await report(run, true);
    api::Json out = status_.summary();
    // The id of a job gives access to its result, so only its progress is told.
    if ((is_interruptible_ && !running_) || std::ranges::any_of(jobs_, [](const auto& each) {
          return each->waits() && each->request.verb == "now";
        }))
      out.as_object()["running"] = api::JsonObject{
          {"activity", activity_.text}, {"doneBytes", activity_.done}, {"totalBytes", activity_.total}};
    co_return out;
  }

  // Another server may have ended a problem of a record.
  rt::Task<> report(const Run& run, bool has_news) {
    if (!status_.destinations.empty() &&
        (has_news || std::ranges::any_of(status_.records,
                                         [](const auto& each) { return !describe_problems(each).empty(); })))
      if (auto records = co_await read_records(run, true); records.ok())
        status_.records = std::move(*records);
    status_.report(started_, now());
  }

  bool is_backup_due(const DestinationStatus& destination) const {
    const auto due = status_.due(destination, 1, started_);
    const bool is_from_future =
        destination.newest && destination.newest->time > rt::format_time(clock().now() + minutes(60));
    return due && (now() >= *due || is_from_future || status_.has_new_damage(destination));
  }

  rt::Task<> back_up_on_schedule(const Run& run, std::size_t index) {
    DestinationStatus& destination = status_.destinations[index];
    const auto result = co_await run_job(run, run_scheduled_job(run, status_, destination), false);
    co_await release_turn(run);
    schedule_.look_at = clock().mono();  // another server may have left a restore
    if (!result) co_return;
    schedule_.after_backup(index, result->ok() && !status_.has_new_damage(destination), clock().mono());
    if (plea_ != Plea::kCancel) co_return;
    const DestinationStatus made_now{.newest = Manifest{.time = run.now()}};
    for (Schedule::Retry& each : schedule_.backups)
      each.at = clock().mono() + (status_.due(made_now, 1, started_).value_or(now()) - now());
  }

  // A failure must not stop the start, because its cause may be a webhook whose pods need this server.
  rt::Task<> settle_marks() {
    const Run run{server_, activity_};
    const auto done = co_await continue_site_restore(run, replaced_node_);
    status_.marks_error = done.ok() ? "" : done.error().message();
  }

  rt::Task<Result<Unfinished>> find_unfinished(const Run& run) {
    Unfinished out;
    MK_CO_ASSIGN(status_.operations, co_await unfinished_operations(run));
    for (const Operation& operation : status_.operations) out.operations.insert(operation.uid);
    if (!server_.options.backup_destinations.empty()) {
      MK_CO_ASSIGN(status_.plans, co_await stored_plans(run));
    }
    for (const StoredPlan& each : status_.plans)
      if (each.plan.phase == NamespacePlan::Phase::kRunning) out.operations.insert(each.uid);
    for (const api::Object& each : operations_.all())
      if (each.deleting()) out.deleted.emplace(each.uid());
    for (const std::string& name : names_in(moves_directory(server_.options))) out.repositories.insert(name);
    if (!server_.options.backup_destinations.empty())
      for (const Entry& entry : read_pending_images(run)) out.images.insert(entry.snapshot);
    MK_CO_ASSIGN(const auto volumes, co_await run.list(api::volume::kVolumes));
    for (const api::Object& volume : volumes)
      if (api::volume::hold_of(volume).is_active())
        out.held.emplace(volume.name(), api::volume::is_withheld(volume, api::volume::data_node(volume)));
    if (out == Unfinished()) co_return out;
    MK_CO_ASSIGN(const auto nodes, co_await run.list(api::resources::kNodes));
    for (const api::Object& node : nodes) out.nodes.emplace(node.name(), api::is_ready_node(node));
    co_return out;
  }

  rt::Task<> continue_unfinished(const Run& run) {
    schedule_.has_news = false;
    if (!status_.marks_error.empty()) co_await settle_marks();
    const auto seen = co_await find_unfinished(run);
    const bool is_idle = seen.ok() && *seen == Unfinished();
    if (is_idle) status_.images.clear();
    status_.report(started_, now());
    if (seen.ok() && schedule_.observe(*seen, clock().mono())) {
      // The repetitions of a restore that keeps failing must not starve another server's backup.
      if (schedule_.retry.delay == kPendingPoll) own_plea_ = Plea::kYield;
      run.predecessor = replaced_node_;
      const Reach reach = clock().mono() < patient_until_ ? Reach::kEndPatiently : Reach::kEnd;
      const std::string started = rt::format_time(rt::WallTime(started_.time_since_epoch()));
      const Attempt attempt{reach, started, schedule_.requested};
      if (const auto done = *co_await run_job(run, run_pending_jobs(run, status_, attempt), true); !done.ok())
        Log("node").warn("cannot continue a volume operation", "error", done.error().message());
      const bool has_stopped_pods = std::ranges::any_of(status_.operations, [](const Operation& each) {
        return each.status.phase > volumes::Phase::kCopying &&
               each.status.phase != volumes::Phase::kFinishing;
      });
      schedule_.pod_waits = run.waiting;
      schedule_.after_attempt(has_stopped_pods, clock().mono());
      // The findings must show the result that the command has printed.
      schedule_.has_news |= schedule_.requested != attempt.requested;
    }
    co_await release_turn(run);
    schedule_.look_at =
        is_idle && status_.marks_error.empty() ? rt::MonoTime::max() : clock().mono() + kPendingPoll;
  }

  rt::Task<> run_request(const Run& run, std::shared_ptr<Job> job) {
    running_ = job;
    own_plea_ = job->is_urgent() ? Plea::kYield : Plea::kNone;
    auto result = co_await run_job(run, run_requested_job(run, status_, job->request),
                                   job->is_urgent() || job->request.verb == "delete");
    schedule_.pod_waits.merge(run.waiting);
    schedule_.request(std::exchange(job->request.requested, {}), clock().mono());
    co_await release_turn(run);
    job->result = std::move(result);
    running_ = nullptr;
    job_ended_.notify_all();
  }

  rt::Task<> work() {
    using enum Schedule::Action;
    for (;;) {
      std::vector<bool> due(status_.destinations.size());
      for (std::size_t i = 0; i < due.size(); ++i) due[i] = is_backup_due(status_.destinations[i]);
      const Schedule::Next next = schedule_.next(queue(), due, clock().mono());
      const Run run{server_, activity_};
      if (next.action == kRequest) co_await run_request(run, jobs_[next.index]);
      if (next.action == kUnfinished) co_await continue_unfinished(run);
      if (next.action == kScheduledBackup) co_await back_up_on_schedule(run, next.index);
      if (next.action == kSleep) co_await clock().wait_until(job_added_, next.until);
    }
  }

  // A job that hangs must not keep its backup from being reported as old.
  rt::Task<> keep_reporting() {
    const Run run{server_, activity_};
    for (bool is_first = true;; co_await clock().sleep_for(kLookAgain))
      co_await report(run, std::exchange(is_first, false));
  }

  const Server server_;
  Status status_;
  Activity activity_;
  Browser browser_{server_};
  const api::Seconds started_ = now();
  const rt::MonoTime patient_until_ = clock().mono() + kAfterStart;
  Schedule schedule_{std::vector(status_.destinations.size(), Schedule::Retry{patient_until_})};
  std::string replaced_node_;
  bool is_stopped_ = false, has_tasks_ = false, may_have_turn_ = false;
  std::deque<std::shared_ptr<Job>> jobs_;
  std::shared_ptr<Job> running_;
  bool is_interruptible_ = false;                     // the running job
  Plea plea_ = Plea::kNone, own_plea_ = Plea::kNone;  // to this server; to the one that has the turn
  rt::Event job_added_, job_ended_;
  client::Informer operations_{server_.admin,        clock(), *server_.process.random,
                               volumes::kOperations, "",      client::ListOptions()};
  client::Informer plans_{server_.admin,      clock(), *server_.process.random,
                          kNamespaceRestores, "",      client::ListOptions()};
  rt::Group tasks_{server_.process.loop.executor()};
};

}  // namespace

std::unique_ptr<Service> make_service(const Server& server) {
  return std::make_unique<BackupService>(server);
}

rt::Task<Result<api::Json>> operate(Service* service, apiserver::OperationCall call) {
  if (service == nullptr) co_return Error(Reason::kServiceUnavailable, "the server is starting");
  co_return co_await service->operate(std::move(call));
}

}  // namespace mk::backup
