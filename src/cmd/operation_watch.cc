#include "operation_watch.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <optional>

#include "admin.h"
#include "backup_job.h"
#include "mk/api/record.h"
#include "mk/base/strings.h"
#include "mk/client/connection.h"
#include "mk/client/https_client.h"
#include "mk/rt/group.h"
#include "mk/rt/loop.h"
#include "progress.h"

namespace mk::cmd {
namespace {

using mk::volumes::kOperations;
using mk::volumes::Operation;

constexpr std::chrono::seconds kWatchLength(20), kSilenceMax(120);

class OperationWatch {
 public:
  OperationWatch(client::Client& client, rt::Clock& clock, const std::vector<std::string>& names)
      : client_(client), clock_(clock) {
    for (const std::string& name : names) seen_[name] = {.name = name};
  }

  rt::Task<> run() { co_await rt::race(follow(), wait_for_signal_or_silence()); }

  Result<std::vector<Operation>> result(const std::vector<std::string>& names) const {
    if (failure_) return *failure_;
    std::vector<Operation> out;
    out.reserve(names.size());
    for (const std::string& name : names) out.push_back(seen_.at(name));
    return out;
  }

  std::vector<std::string> unfinished() const {
    std::vector<std::string> out;
    for (const auto& [name, each] : seen_)
      if (!each.status.has_ended()) out.push_back(name);
    return out;
  }

 private:
  static bool is_at_work(const Operation& each) {
    return !each.status.has_ended() && !each.status.is_stalled;
  }

  bool is_over() const {
    return failure_ || std::ranges::none_of(seen_, [](const auto& each) { return is_at_work(each.second); });
  }

  void note(const api::Object& object) {
    const auto known = seen_.find(object.name());
    if (known == seen_.end()) return;
    auto read = mk::volumes::read_operation(object);
    if (!read.ok()) {
      failure_ = read.error();
      return;
    }
    known->second = std::move(*read);
    if (!is_at_work(known->second)) return;
    const mk::volumes::OperationStatus& status = known->second.status;
    const std::string& detail = status.message.empty() ? known->second.progress : status.message;
    progress_.set(fmt::format("{}{}{}", to_lower(api::record::name_of(status.phase)),
                              detail.empty() ? "" : ": ", detail));
  }

  void note_absence(std::string_view name) {
    if (const auto known = seen_.find(name); known != seen_.end() && is_at_work(known->second))
      failure_ = Error(Reason::kNotFound,
                       fmt::format("the operation {} was deleted, so its result is unknown", name));
  }

  rt::Task<Result<void>> list() {
    MK_CO_ASSIGN(const client::ObjectList all, co_await client_.list(kOperations, "", client::ListOptions()));
    for (const api::Object& each : all.items) note(each);
    for (const auto& [name, each] : seen_)
      if (std::ranges::count(all.items, name, &api::Object::name) == 0) note_absence(name);
    version_ = all.resource_version;
    co_return ok();
  }

  // A cancelled operation disappears as it ends, so only the events have its last state.
  rt::Task<Result<void>> watch() {
    client::WatchOptions options;
    options.resource_version = version_;
    options.timeout_seconds = kWatchLength.count();
    MK_CO_ASSIGN(const auto events, co_await client_.watch(kOperations, "", std::move(options)));
    heard_at_ = clock_.mono();
    while (!is_over()) {
      MK_CO_ASSIGN(const client::WatchEvent event, co_await events->next());
      version_ = event.object.resource_version();
      note(event.object);
      if (event.type == client::WatchEvent::Type::kDeleted) note_absence(event.object.name());
    }
    co_return ok();
  }

  rt::Task<> follow() {
    while (!is_over()) {
      const Result<void> done = co_await (version_.empty() ? list() : watch());
      if (done.ok() || done.error().is(Reason::kGone)) continue;
      if (done.error().is(Reason::kForbidden)) {
        failure_ = Error(done.error()).wrap("the operation continues on the server, but cannot be watched");
        co_return;
      }
      // A restore of the cluster's state takes the versions back, which the server reports as a timeout.
      if (done.error().is(Reason::kExpired) || done.error().is(Reason::kTimeout)) version_.clear();
      last_error_ = done.error().message();
      progress_.set("waiting for the server");
      co_await clock_.sleep_for(std::chrono::seconds(1));
    }
  }

  rt::Task<> wait_for_signal_or_silence() {
    while (!is_interrupted() && clock_.mono() - heard_at_ < kSilenceMax)
      co_await clock_.sleep_for(std::chrono::milliseconds(100));
    failure_ =
        Error(Reason::kTimeout,
              fmt::format("the server has been out of reach for two minutes ({}). It continues the "
                          "operation when it runs, and `mk kubectl get volumeoperations` shows the result",
                          last_error_));
  }

  client::Client& client_;
  rt::Clock& clock_;
  std::map<std::string, Operation, std::less<>> seen_;
  std::string version_, last_error_ = "no answer";
  rt::MonoTime heard_at_ = clock_.mono();
  std::optional<Error> failure_;
  Progress progress_{"waiting for the server"};
};

}  // namespace

Result<std::vector<Operation>> watch_operations(const KubeconfigChoice& kubeconfig,
                                                const std::vector<std::string>& names) {
  rt::Loop loop;
  const auto clock = rt::make_real_clock();
  MK_ASSIGN(pki::Kubeconfig config, read_kubeconfig(kubeconfig));
  if (!kubeconfig.server.empty()) config.server = kubeconfig.server;
  MK_ASSIGN(net::ClientOptions options, client::connection_of(*clock, config));
  MK_ASSIGN(const auto http, net::make_http_client(loop, *clock, std::move(options), own_data()));
  const auto api = client::make_https_client(*http, "mk");
  std::optional<OperationWatch> watch(std::in_place, *api, *clock, names);
  rt::run_until_done(loop, watch->run());
  auto out = watch->result(names);
  const std::vector<std::string> unfinished = watch->unfinished();
  watch.reset();  // It erases the line of progress.
  if (is_interrupted() && !unfinished.empty()) leave_operations(unfinished);
  return out;
}

}  // namespace mk::cmd
