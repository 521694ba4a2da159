#include <fmt/format.h>

#include <algorithm>

#include "cli/duration.h"
#include "cluster/pods.h"
#include "commands/commands.h"
#include "commands/write.h"
#include "mk/base/strings.h"
#include "mk/rt/all.h"
#include "mk/rt/event.h"

namespace mk::kubectl {

using api::Json;

namespace {

constexpr std::int64_t kTailNotGiven = -2;  // -1 asks for all lines

struct LogFlags {
  Selectors selectors;
  std::string container, since, since_time, start_limit = "20s";
  std::int64_t tail = kTailNotGiven, limit_bytes = 0, streams_max = 5;
  bool follow = false, previous = false, timestamps = false, all_containers = false, prefix = false,
       ignore_errors = false;
  bool all_pods = false, insecure_backend = false;

  void bind(Flags& flags) {
    flags.text("container", 'c', container)
        .text("selector", 'l', selectors.labels)
        .text("since", 0, since)
        .text("since-time", 0, since_time)
        .number("tail", 0, tail)
        .number("limit-bytes", 0, limit_bytes)
        .boolean("follow", 'f', follow)
        .boolean("previous", 'p', previous)
        .boolean("timestamps", 0, timestamps)
        .boolean("all-containers", 0, all_containers)
        .boolean("all-pods", 0, all_pods)
        .boolean("prefix", 0, prefix)
        .boolean("insecure-skip-tls-verify-backend", 0, insecure_backend)
        .boolean("ignore-errors", 0, ignore_errors)
        .number("max-log-requests", 0, streams_max)
        .text("pod-running-timeout", 0, start_limit);
  }

  Result<std::string> query(const std::string& of) const {
    std::string out = "?container=" + url_encode(of);
    if (follow) out += "&follow=true";
    if (insecure_backend) out += "&insecureSkipTLSVerifyBackend=true";
    if (previous) out += "&previous=true";
    if (timestamps) out += "&timestamps=true";
    // A selector without --tail shows the last ten lines of each.
    const auto lines = tail == kTailNotGiven && !selectors.labels.empty() ? 10 : tail;
    if (lines >= 0) out += fmt::format("&tailLines={}", lines);
    if (limit_bytes > 0) out += fmt::format("&limitBytes={}", limit_bytes);
    if (!since_time.empty()) out += "&sinceTime=" + url_encode(since_time);
    if (!since.empty()) {
      MK_ASSIGN(const auto age, parse_duration(since));
      out += fmt::format(
          "&sinceSeconds={}",
          std::max<std::int64_t>(1, std::chrono::duration_cast<std::chrono::seconds>(age).count()));
    }
    return out;
  }
};

Result<std::vector<Json>> pods_of(Invocation& call, Session& session, const LogFlags& flags) {
  if (!flags.selectors.labels.empty()) {
    MK_ASSIGN(const Json answer, session.get("/api/v1/namespaces/" + url_encode(session.ns()) + "/pods" +
                                             flags.selectors.query()));
    const auto& items = api::list(answer, "items");
    return std::vector<Json>(items.begin(), items.end());
  }
  if (call.words.empty())
    return usage_error(
        "expected 'logs [-f] [-p] (POD | TYPE/NAME) [-c CONTAINER]'.\nPOD or TYPE/NAME is a required "
        "argument for the logs command\nSee 'kubectl logs -h' for help and examples");
  MK_ASSIGN(const Target target, resolve_one(session, {call.words[0]}, "pods"));
  if (flags.all_pods) return pods_behind(session, target);
  MK_ASSIGN(Json pod, pod_behind(session, target, call.io));
  return std::vector<Json>{std::move(pod)};
}

struct LogSource {
  std::string target, prefix;
};

// Copies logs side by side, or one after the other.
class LogCopier {
 public:
  LogCopier(Session& session, Io& io, const LogFlags& flags, rt::Duration start_limit)
      : session_(session), io_(io), flags_(flags), start_limit_(start_limit) {}

  Result<void> copy(const std::vector<LogSource>& sources) {
    several_ = flags_.follow && sources.size() > 1;
    if (several_) {
      std::vector<rt::Task<>> together;
      together.reserve(sources.size());
      for (const auto& source : sources) together.push_back(copy_beside_others(source));
      rt::run_until_done(session_.loop(), until_failure(rt::all(std::move(together))));
      return std::move(result_);
    }
    for (const auto& source : sources) MK_TRY(wait_for(session_.loop(), copy_one(source)));
    return ok();
  }

 private:
  // The first that fails ends them all.
  rt::Task<> copy_beside_others(LogSource source) {
    auto done = co_await copy_one(std::move(source));
    if (done.ok()) co_return;
    result_ = std::move(done);
    failed_.notify_all();
  }
  rt::Task<> until_failure(rt::Task<> together) { co_await rt::race(std::move(together), failure()); }
  rt::Task<> failure() {
    while (result_.ok()) co_await failed_.wait();
  }

  // Who follows a container that is about to start gets its log once it has: the server refuses until then.
  rt::Task<Result<void>> copy_one(LogSource source) {
    const auto deadline = session_.clock().mono() + start_limit_;
    for (;;) {
      auto done = co_await read(source);
      if (done.ok()) co_return done;
      if (flags_.ignore_errors) {
        io_.err << error_text(done.error()) << "\n" << std::flush;
        co_return ok();
      }
      const bool may_start = flags_.follow && !flags_.previous && done.error().is(Reason::kBadRequest);
      if (!may_start || session_.clock().mono() >= deadline) co_return done;
      io_.err << bare_text(done.error()) << "\n" << std::flush;
      co_await session_.clock().sleep_for(std::chrono::seconds(1));
    }
  }

  rt::Task<Result<void>> read(const LogSource& source) {
    net::Request request = session_.request("GET", source.target);
    auto body = co_await session_.http().stream(std::move(request));
    if (!body.ok()) co_return session_.explain(std::move(body).error());
    const int status = (*body)->head().status;
    const bool refused = status / 100 != 2, by_line = several_ || !source.prefix.empty();
    std::string rest;
    for (;;) {
      MK_CO_ASSIGN(const std::string more, co_await (*body)->read_some());
      rest += more;
      if (refused && !more.empty()) continue;
      if (refused) co_return server_error(status, rest);
      // Lines of several logs must not mix.
      const auto end = by_line && !more.empty() ? rest.rfind('\n') + 1 : rest.size();
      print(std::string_view(rest).substr(0, end), source.prefix);
      rest.erase(0, end);
      if (more.empty()) co_return ok();
    }
  }

  void print(std::string_view text, const std::string& prefix) {
    while (!prefix.empty() && !text.empty()) {
      const auto line = text.substr(0, text.find('\n'));
      io_.out << prefix << line << "\n";
      text.remove_prefix(std::min(text.size(), line.size() + 1));
    }
    io_.out << text << std::flush;
  }

  Session& session_;
  Io& io_;
  const LogFlags& flags_;
  rt::Duration start_limit_;
  bool several_ = false;
  Result<void> result_;
  rt::Event failed_;
};

}  // namespace

Result<int> run_logs(Invocation& call) {
  LogFlags flags;
  flags.bind(call.flags);
  MK_TRY(call.parse());
  MK_ASSIGN(const auto start_limit, parse_duration(flags.start_limit));
  if (call.words.size() == 2 && flags.container.empty()) flags.container = call.words[1];
  flags.prefix = flags.prefix || flags.all_pods;
  if (!call.words.empty() && !flags.selectors.labels.empty())
    return usage_error(
        "only a selector (-l) or a POD name is allowed\nSee 'kubectl logs -h' for help and examples");
  if (flags.all_containers && !flags.container.empty())
    return usage_error("--all-containers=true should not be specified with container name " +
                       flags.container);
  if (!flags.since.empty() && !flags.since_time.empty())
    return usage_error("at most one of `sinceTime` or `sinceSeconds` may be specified");
  MK_ASSIGN(Session * session, call.connect());
  auto found = pods_of(call, *session, flags);
  if (!found.ok() && found.error().is(Reason::kNotFound))
    return Error(Reason::kNotFound, fmt::format("error: error from server (NotFound): {} in namespace \"{}\"",
                                                bare_text(found.error()), session->ns()));
  MK_ASSIGN(const auto pods, std::move(found));
  if (pods.empty()) {
    call.io.err << fmt::format("No resources found in {} namespace.\n", session->ns());
    return 0;
  }
  std::vector<LogSource> sources;
  for (const auto& pod : pods) {
    const std::string name(api::str(pod, "metadata.name"));
    std::vector<std::string> containers;
    if (flags.all_containers) {
      containers = container_names(pod);
    } else {
      MK_ASSIGN(const std::string container,
                choose_container(pod, flags.container, call.io, flags.follow || pods.size() == 1));
      containers = {container};
    }
    for (const auto& container : containers) {
      MK_ASSIGN(const std::string query, flags.query(container));
      sources.push_back({"/api/v1/namespaces/" + url_encode(api::str(pod, "metadata.namespace")) + "/pods/" +
                             url_encode(name) + "/log" + query,
                         flags.prefix ? fmt::format("[pod/{}/{}] ", name, container) : ""});
    }
  }
  if (flags.follow && sources.size() > 1 && static_cast<std::int64_t>(sources.size()) > flags.streams_max)
    return usage_error(
        "you are attempting to follow {} log streams, but maximum allowed concurrency is {}, use "
        "--max-log-requests to "
        "increase the limit",
        sources.size(), flags.streams_max);
  MK_TRY(LogCopier(*session, call.io, flags, start_limit).copy(sources));
  return 0;
}

}  // namespace mk::kubectl
