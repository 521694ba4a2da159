#include "mk/backup/service.h"

#include <algorithm>
#include <boost/json/object.hpp>
#include <deque>

#include "jobs.h"
#include "mk/api/resource.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/base/strings.h"
#include "mk/pki/sha256.h"
#include "mk/rt/contain.h"
#include "move.h"
#include "restore.h"
#include "site_restore.h"
#include "turn.h"

namespace mk::backup {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

constexpr std::size_t kJobsKept = 32;
// The nodes of a site that has just been switched on need a moment to become Ready.
constexpr rt::Duration kAfterStart = minutes(2), kLookAgain = seconds(15);
constexpr rt::Duration kPendingPoll = seconds(2), kLastAttemptDelay = minutes(30);
constexpr rt::Duration kFirstRetry = minutes(5), kLastRetry = minutes(240);

class BackupService : public Service {
 public:
  explicit BackupService(const Server& server) : server_(server), status_(server.options) {}

  rt::Task<Result<void>> start() override {
    co_await settle_marks();
    if (server_.options.backup_destination.empty() && recorded_moves(server_.options).empty() &&
        status_.marks_error.empty())
      co_return ok();
    co_return start_tasks();
  }

  rt::Task<> stop() override {
    is_stopped_ = true;
    return tasks_.stop();
  }

  std::string metrics() const override { return status_.metrics(); }

  rt::Task<Result<api::Json>> operate(apiserver::OperationCall call) override {
    if (call.method == "POST" && is_job_verb(call.rest)) co_return add_job(std::move(call));
    if (call.method != "GET")
      co_return Error(Reason::kMethodNotAllowed, "a job is started with POST /mk/v1/backup/VERB");
    const auto found = std::ranges::find(jobs_, call.rest, [](const auto& each) { return each->id; });
    if (found == jobs_.end())
      co_return Error(Reason::kNotFound,
                      "this server does not know the job, so it has restarted. It continues restores and "
                      "moves by itself");
    const std::shared_ptr<const Job> job = *found;  // the list may change meanwhile
    // The answer waits a moment for the end, so that a client can poll without a pause.
    if (!job->result) co_await clock().wait_until(job_ended_, clock().mono() + seconds(1));
    api::JsonObject out{{"id", job->id}, {"finished", job->result.has_value()}};
    if (!job->result)
      out.insert(
          {{"activity", activity_.text}, {"doneBytes", activity_.done}, {"totalBytes", activity_.total}});
    if (job->result && job->result->ok()) out["result"] = **job->result;
    if (job->result && !job->result->ok()) out["error"] = job->result->error().message();
    co_return api::Json(std::move(out));
  }

 private:
  struct Job {
    std::string id, verb;
    api::Json request;
    std::optional<Result<api::Json>> result = {};
  };

  rt::Clock& clock() const { return *server_.process.clock; }
  api::Seconds now() const { return api::Seconds(seconds(server_.process.now_seconds())); }

  // All servers derive the same password, and a restore brings back what they derive it from.
  Result<void> start_tasks() {
    if (is_stopped_) return Error(Reason::kServiceUnavailable, "the server is stopping");
    if (tasks_.size() > 0) return ok();
    const instance::Options& options = server_.options;
    MK_TRY(make_dirs(options.paths().backup(), 0700));
    MK_TRY(remove_tree(options.paths().backup() + "/transit"));
    if (!options.backup_destination.empty() && !file_exists(password_path(options))) {
      pki::Sha256 hash;
      hash.update("mk backup password " + server_.files.encryption_secret);
      MK_TRY(write_file(password_path(options), hash.hex().substr(0, 32) + "\n", 0600));
    }
    tasks_.spawn("run backup jobs", work());
    tasks_.spawn("report backups", keep_reporting());
    return ok();
  }

  Result<api::Json> add_job(apiserver::OperationCall call) {
    while (jobs_.size() >= kJobsKept && jobs_.front()->result) jobs_.pop_front();
    if (jobs_.size() >= kJobsKept) return Error(Reason::kTooManyRequests, "too many backup jobs are waiting");
    MK_TRY(start_tasks());
    jobs_.push_back(std::make_shared<Job>(Job{random_token(16), std::move(call.rest), std::move(call.body)}));
    job_added_.notify_all();
    return api::Json(api::JsonObject{{"id", jobs_.back()->id}});
  }

  rt::Task<Result<api::Json>> run_job(const Run& run, rt::Task<Result<api::Json>> job) {
    if (has_outdated_marks_) co_return Error(Reason::kServiceUnavailable, status_.marks_error);
    auto result = co_await rt::contain("backup", "job", in_turn(run, std::move(job)));
    activity_ = {};
    status_.save();
    status_.report(started_, now());
    co_return result;
  }

  bool is_backup_due() const {
    const auto due = status_.due(1, started_);
    const bool is_from_future =
        status_.newest && status_.newest->time > rt::format_time(clock().now() + minutes(60));
    return due && clock().mono() >= backup_at_ && (now() >= *due || is_from_future);
  }

  // A failure must not stop the start, because its cause may be a webhook whose pods need this server.
  rt::Task<> settle_marks() {
    const Run run{server_, activity_};
    auto done = co_await withdraw_outdated_marks(run);
    has_outdated_marks_ = !done.ok();
    if (done.ok()) done = co_await continue_site_restore(run, replaced_node_);
    status_.marks_error = done.ok() ? "" : done.error().message();
  }

  // Describes the restores and moves that wait, and the nodes that they depend on. "": none waits.
  rt::Task<Result<std::string>> describe_pending(const Run& run) const {
    std::string out = join(recorded_moves(server_.options), " ");
    if (!server_.options.backup_destination.empty()) {
      MK_CO_ASSIGN(const auto restores, co_await pending_restores(run));
      for (const Entry& entry : restores) out += " " + entry.subject() + entry.snapshot;
    }
    if (out.empty()) co_return out;
    MK_CO_ASSIGN(const auto volumes, co_await run.list(api::volume::kVolumes));
    for (const api::Object& volume : volumes)
      if (api::volume::is_withheld(volume, api::volume::data_node(volume)))
        out.append(" !").append(volume.name());
    MK_CO_ASSIGN(const auto nodes, co_await run.list(api::resources::kNodes));
    for (const api::Object& node : nodes) out.append(is_ready_node(node) ? " +" : " -").append(node.name());
    co_return out;
  }

  // An attempt may download much, so it is repeated ever more rarely, or when something has changed.
  rt::Task<> continue_pending(const Run& run) {
    if (!status_.marks_error.empty()) co_await settle_marks();
    const auto pending = co_await describe_pending(run);
    const bool is_idle = pending.ok() && pending->empty();
    if (is_idle) {
      status_.restores.clear();
      status_.report(started_, now());
    }
    if (pending.ok() && std::exchange(last_pending_, *pending) != *pending) {
      attempt_delay_ = kPendingPoll;
      attempt_at_ = clock().mono();
    }
    if (pending.ok() && !is_idle && clock().mono() >= attempt_at_) {
      (void)co_await run_job(run,
                             run_pending_jobs(run, status_, replaced_node_));  // the status has the errors
      attempt_delay_ = std::min(2 * attempt_delay_, kLastAttemptDelay);
      attempt_at_ = clock().mono() + attempt_delay_;
    }
    pending_at_ =
        is_idle && status_.marks_error.empty() ? rt::MonoTime::max() : clock().mono() + kPendingPoll;
  }

  rt::Task<> work() {
    // An interrupted move is given up if a node does not answer, so the nodes get time to start.
    if (!recorded_moves(server_.options).empty()) pending_at_ += seconds(10);
    for (;;) {
      const auto waiting = std::ranges::find_if(jobs_, [](const auto& each) { return !each->result; });
      const Run run{server_, activity_};
      if (waiting != jobs_.end()) {
        Job* job = waiting->get();  // only finished jobs leave the list
        job->result = co_await run_job(run, run_requested_job(run, status_, job->verb, job->request));
        job_ended_.notify_all();
        pending_at_ = clock().mono();
      } else if (clock().mono() >= pending_at_) {
        co_await continue_pending(run);
      } else if (is_backup_due()) {
        const bool is_done = (co_await run_job(run, run_scheduled_job(run, status_))).ok();
        retry_ = is_done ? kFirstRetry : std::min(2 * retry_, kLastRetry);
        backup_at_ = clock().mono() + (is_done ? rt::Duration(seconds(1)) : retry_);
        pending_at_ = clock().mono();  // another server may have left a restore
      } else {
        co_await clock().wait_until(job_added_, std::min(pending_at_, clock().mono() + kLookAgain));
      }
    }
  }

  // A job that hangs must not keep its backup from being reported as old.
  rt::Task<> keep_reporting() {
    for (;; co_await clock().sleep_for(kLookAgain)) status_.report(started_, now());
  }

  const Server server_;
  Status status_;
  Activity activity_;
  const api::Seconds started_ = now();
  rt::MonoTime backup_at_ = clock().mono() + kAfterStart, pending_at_ = clock().mono();
  rt::Duration retry_ = kFirstRetry, attempt_delay_ = kPendingPoll;
  rt::MonoTime attempt_at_;
  std::string last_pending_, replaced_node_;
  bool is_stopped_ = false, has_outdated_marks_ = false;
  std::deque<std::shared_ptr<Job>> jobs_;
  rt::Event job_added_, job_ended_;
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
