#include "history.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <optional>
#include <utility>

#include "admin.h"
#include "backup_stream.h"
#include "json_output.h"
#include "mk/api/duration.h"
#include "mk/base/strings.h"
#include "mk/cmd/verbs.h"
#include "mk/history/report.h"
#include "mk/history/timeline.h"
#include "mk/rt/clock.h"
#include "usage.h"

// `mk history`: one timeline from the records of the nodes, the API's objects and the list of backups.
namespace mk::cmd {
namespace {

// An item of the backup service's summary, or of its list of backups.
struct ListedBackup {
  std::string time, destination;
  std::int64_t problems = 0;

  static void fields(auto&& field) {
    field("time", &ListedBackup::time);
    field("destination", &ListedBackup::destination);
    field("problems", &ListedBackup::problems);
  }
};

template <class Item>
struct ItemsOf {
  std::vector<Item> items;

  static void fields(auto&& field) { field("items", &ItemsOf::items); }
};
using ListedBackups = ItemsOf<ListedBackup>;
using ListedJson = ItemsOf<api::Json>;

struct BackupListJob {
  std::string id, error;
  bool is_finished = false;
  ListedBackups result;

  static void fields(auto&& field) {
    field("id", &BackupListJob::id);
    field("error", &BackupListJob::error);
    field("finished", &BackupListJob::is_finished);
    field("result", &BackupListJob::result);
  }
};

template <class Record>
Result<Record> ask_for_record(const pki::Kubeconfig& config, Question question) {
  MK_ASSIGN(const api::Json answer, ask_with(config, std::move(question)));
  return api::record::decode<Record>(answer);
}

// The server answers each poll after a second, so a destination that hangs does not hold up the timeline.
Result<ListedBackups> list_backups_briefly(const pki::Kubeconfig& config) {
  constexpr int kPollsMax = 10;
  MK_ASSIGN(const auto started, ask_for_record<BackupListJob>(config, {"POST", "/mk/v1/backup/list", "{}"}));
  for (int poll = 0; poll < kPollsMax; ++poll) {
    MK_ASSIGN(auto job, ask_for_record<BackupListJob>(config, {"GET", "/mk/v1/backup/" + started.id}));
    if (!job.error.empty()) return Error(Reason::kInternalError, job.error);
    if (job.is_finished) return std::move(job.result);
  }
  return Error(Reason::kTimeout, "a destination is slow; `mk backup list` waits for it");
}

// Reads each source in all namespaces, or else in the one that is selected or that the kubeconfig names.
class HistoryReading {
 public:
  HistoryReading(pki::Kubeconfig config, history::Selection selection)
      : config_(std::move(config)),
        selection_(std::move(selection)),
        ns_(!selection_.ns.empty() ? selection_.ns
            : !config_.ns.empty()  ? config_.ns
                                   : "default") {}

  Result<void> read_nodes(int patience_seconds) {
    const auto ask = [&](const std::string& query) {
      return ask_for_record<history::Report>(config_,
                                             {"GET", history::kHistoryPath + query, "", patience_seconds});
    };
    auto report = ask("");
    const bool is_narrowed = !report.ok() && report.error().is(Reason::kForbidden);
    if (is_narrowed || (report.ok() && report->hides_output && !selection_.ns.empty()))
      report = ask("?namespace=" + url_encode(ns_));
    MK_ASSIGN(report_, std::move(report));
    sources_.entries = std::move(report_.items);
    if (is_narrowed && selection_.ns.empty())
      report_.unchecked.push_back("other namespaces than " + ns_ + " (you may not read all namespaces)");
    return ok();
  }

  void read_objects() {
    sources_.warnings = list("warning events", "/api/v1", "events?fieldSelector=type%3DWarning");
    sources_.deployments = list("rollbacks", "/apis/apps/v1", "deployments");
    sources_.replica_sets = list("rollouts of Deployments", "/apis/apps/v1", "replicasets");
    sources_.controller_revisions = list("other rollouts", "/apis/apps/v1", "controllerrevisions");
  }

  void read_backups() {
    auto listed = ask_for_record<ListedBackups>(config_, {"GET", "/mk/v1/backup"});
    if (!listed.ok()) return note_unread("backups", listed.error());
    if (listed->items.empty()) return;
    if (auto all = list_backups_briefly(config_); all.ok())
      listed = std::move(all);
    else
      note_unread("the backups before the last", all.error());
    for (const ListedBackup& each : listed->items)
      sources_.entries.push_back(
          {history::Kind::kBackup,
           fmt::format("backup to {}{}", each.destination, each.problems > 0 ? ", with problems" : ""),
           each.time});
  }

  void note_unread(std::string_view what, const Error& error) {
    report_.unchecked.push_back(fmt::format(
        "{} ({})", what, error.is(Reason::kForbidden) ? "you lack read permission" : error.message()));
  }

  history::Report finish() && {
    report_.items = history::timeline(sources_, selection_);
    return std::move(report_);
  }

 private:
  std::vector<api::Object> list(std::string_view what, std::string_view group, std::string_view resource) {
    auto listed = ask_for_record<ListedJson>(config_, {"GET", fmt::format("{}/{}", group, resource)});
    if (!listed.ok() && listed.error().is(Reason::kForbidden))
      listed = ask_for_record<ListedJson>(
          config_, {"GET", fmt::format("{}/namespaces/{}/{}", group, url_encode(ns_), resource)});
    std::vector<api::Object> out;
    if (!listed.ok())
      note_unread(what, listed.error());
    else
      for (api::Json& each : listed->items) out.emplace_back(std::move(each));
    return out;
  }

  const pki::Kubeconfig config_;
  const history::Selection selection_;
  const std::string ns_;
  history::Sources sources_;
  history::Report report_;
};

Result<history::Report> read_history(const KubeconfigChoice& kubeconfig, history::Selection selection) {
  constexpr int kPatienceSeconds = 30;
  MK_ASSIGN(const pki::Kubeconfig config, read_kubeconfig(kubeconfig));
  HistoryReading reading(config, std::move(selection));
  if (const auto read = reading.read_nodes(kPatienceSeconds); !read.ok()) {
    // A server of an earlier release lacks the path, but has the other sources.
    if (!read.error().is(Reason::kNotFound) && !read.error().is(Reason::kForbidden))
      return Error(read.error().reason(),
                   "the server at " + config.server + ": " + read.error().message() +
                       ". Each node has its own record in agent/history/record of its data directory");
    reading.note_unread("the records of the nodes", read.error());
  }
  reading.read_objects();
  reading.read_backups();
  return std::move(reading).finish();
}

// A duration, or a local time of which the end may be missing.
std::optional<rt::WallTime> parse_since(std::string text, rt::WallTime now) {
  constexpr std::string_view kMidnight = "0000-00-00T00:00:00";
  constexpr std::size_t kDate = 10;
  if (text.size() < kDate || text[4] != '-') {
    const auto nanoseconds = api::parse_schema_duration(text);
    if (nanoseconds.value_or(0) <= 0) return std::nullopt;
    return now - std::chrono::nanoseconds(*nanoseconds);
  }
  if (text.size() > kDate && text[kDate] == ' ') text[kDate] = 'T';
  if (const auto exact = rt::parse_time(text)) return exact;
  const auto wall =
      rt::parse_time(text + std::string(kMidnight.substr(std::min(text.size(), kMidnight.size()))) + "Z");
  if (!wall) return std::nullopt;
  return rt::WallTime(
      api::TimeZone::local().from_local(std::chrono::seconds(rt::unix_seconds(*wall))).time_since_epoch());
}

// As kubectl spells them.
bool is_workload_kind(std::string_view word) {
  const auto kinds =
      split("pod po deployment deploy replicaset rs statefulset sts daemonset ds job cronjob cj", ' ');
  word = word.substr(0, word.find('.'));
  return std::ranges::any_of(
      kinds, [word](std::string_view kind) { return word == kind || word == std::string(kind) + "s"; });
}

void print_history(const history::Report& report, const history::Selection& selection) {
  fmt::print("{}", history::timeline_text(report.items, api::TimeZone::local()));
  const auto is_of_application = [](const history::Entry& each) { return !each.ns.empty(); };
  if (!selection.application.empty() && std::ranges::none_of(report.items, is_of_application))
    fmt::print("nothing is recorded about {} in that time\n", one_line(selection.application));
  else if (report.items.empty())
    fmt::print("nothing is recorded in that time\n");
  std::fflush(stdout);
  if (report.hides_output)
    fmt::print(stderr, "mk history: not shown: log lines (you lack read permission)\n");
  for (const std::string& each : report.unchecked)
    fmt::print(stderr, "mk history: not shown: {}\n", one_line(each));
}

}  // namespace

std::string recent_failures(const KubeconfigChoice& kubeconfig) {
  constexpr int kPatienceSeconds = 10;
  const auto config = read_kubeconfig(kubeconfig);
  if (!config.ok()) return "";
  HistoryReading reading(*config,
                         {.since = rt::format_time(rt::make_real_clock()->now() - std::chrono::days(1))});
  if (!reading.read_nodes(kPatienceSeconds).ok()) return "";
  const std::string lines = history::failures_text(std::move(reading).finish().items, api::TimeZone::local());
  return lines.empty() ? "" : "failures of the last 24 hours, of which `mk history` shows more:\n" + lines;
}

int show_history(std::vector<std::string> arguments) {
  AdminFlags flags;
  history::Selection selection;
  std::string since = "7d";
  flags.flags()
      .text("since", since,
            "show this much time, such as 12h or 2d, or what follows a local time, such as \"2027-03-01 "
            "14:00\"")
      .text("namespace", selection.ns, "show only the applications of this namespace")
      .alias("-n", "namespace");
  const Invocation call = read_invocation("history", flags, std::move(arguments));
  if (call.exit_code) return *call.exit_code;
  const auto first = parse_since(since, rt::make_real_clock()->now());
  if (!first)
    return refuse_usage("history",
                        "--since must be a duration such as 12h or 2d, or a time such as 2027-03-01");
  selection.since = rt::format_time(*first);
  if (!call.operands.empty()) {
    const std::string& name = call.operands.front();
    const std::size_t slash = name.find('/');
    if (slash != std::string::npos && !is_workload_kind(name.substr(0, slash)))
      selection.ns = name.substr(0, slash);
    selection.application = name.substr(slash + 1);
  }
  const auto report = read_history(flags.kubeconfig(), selection);
  if (!report.ok()) return fail("history", report.error());
  if (call.is_json)
    print_json(api::record::encode(*report));
  else
    print_history(*report, selection);
  return 0;
}

}  // namespace mk::cmd
