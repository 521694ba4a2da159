#include "status.h"

#include <fmt/core.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "destination/password.h"
#include "mk/base/files.h"
#include "mk/base/finding_reasons.h"
#include "mk/base/log.h"
#include "mk/base/metrics.h"
#include "mk/base/strings.h"
#include "mk/rt/clock.h"
#include "operations/operation_steps.h"
#include "operations/operations.h"

namespace mk::backup {
namespace {

constexpr Metric kBackupFailing{
    "mk_backup_failing", "gauge",
    "1 if the last backup, its pruning or the last check has failed, or backups are damaged or missing."};
constexpr Metric kBackupTime{"mk_backup_timestamp_seconds", "gauge", "Time of the newest backup."};
constexpr Metric kVolumeTime{"mk_backup_volume_timestamp_seconds", "gauge",
                             "Time of the newest backup of a volume; 0 if it has none."};
constexpr Metric kVolumeConsistent{"mk_backup_volume_consistent", "gauge",
                                   "1 if the newest backup of a volume is of one instant."};

std::string status_path(const instance::Options& options) {
  return options.paths().backup() + "/status.json";
}

std::int64_t seconds_of(const std::string& time) {
  const auto parsed = rt::parse_time(time);
  return parsed ? rt::unix_seconds(*parsed) : 0;
}

Advice run_on_cluster(const char* command, const char* comment = "") {
  return Advice::next_step(AdviceStep::on_cluster(command), comment);
}

Advice backup_again() {
  return run_on_cluster("mk backup now", "after you removed the cause");
}

Advice accept_loss(const char* condition) {
  return Advice::decision({AdviceStep::on_machine(kAcceptLossCommand)}, condition);
}

// Findings become alerts, so they take the summary, which lacks what a hook has printed.
std::string node_error(const Entry& entry) {
  constexpr std::size_t kErrorMax = 1500;
  const std::string& text = entry.error.empty() ? entry.inconsistency : entry.error;
  return excerpt(replace_all(entry.summary.empty() ? text : entry.summary, "\n", " "), kErrorMax);
}

// `key` tells the problems of one reason apart.
void add_problem(std::map<std::string, Finding>& out, const std::string& key, Finding problem) {
  out.emplace(problem.reason + " " + key, std::move(problem));
}

void add_recorded_problems(const DestinationRecord& record, std::map<std::string, Finding>& out) {
  if (const std::string foreign = describe_foreign(record); !foreign.empty())
    add_problem(out, record.name,
                {"", "BackupDestinationShared", foreign,
                 run_on_cluster("mk backup list",
                                "stop one of the two clusters, and delete its backups when you need none")});
  if (record.has_lost_backups())
    add_problem(out, record.name,
                {"", "BackupMissing",
                 describe_lost(record) +
                     ". mk deletes no old backup meanwhile. `mk backup check` finds those that are back",
                 accept_loss("only if they are gone for good")});
  for (const Damage& each : record.damage) {
    if (each.is_accepted) continue;
    add_problem(out, record.name + each.repository,
                {"", "BackupCheckFailed",
                 fmt::format("in {}, {}. `mk backup list` marks the backups that use it", record.address,
                             describe_damage(each)),
                 each.is_retired ? accept_loss("only if you can do without them; they stay until they expire")
                                 : run_on_cluster("mk backup now",
                                                  "it repairs the damage; replace a disk that is failing")});
  }
}

}  // namespace

// The first destination is at the top of the file, and the others are in a list.
Status::Status(const instance::Options& options) : options_(options) {
  const api::Json json =
      api::parse_json(read_file(status_path(options)).value_or(""), own_data()).value_or(api::Json());
  api::JsonArray saved = api::list(json, "others");
  saved.push_back(json);
  for (const std::string& address : options.backup_destinations) {
    DestinationStatus& out = destinations.emplace_back(DestinationStatus{address});
    for (const api::Json& each : saved) {
      if (api::str(each, "destination") != address || !api::record::decode_into(each, out)) continue;
      if (auto manifest = Manifest::from_json(api::Json(api::object(each, "newest"))); manifest.ok())
        out.newest = std::move(*manifest);
    }
  }
}

void Status::save() const {
  if (destinations.empty()) return;
  api::JsonArray all;
  for (const DestinationStatus& each : destinations) {
    all.push_back(api::record::encode(each));
    api::set(all.back(), "newest", each.newest ? each.newest->to_json() : api::Json());
  }
  api::Json json = all.front();
  all.erase(all.begin());
  api::set(json, "others", std::move(all));
  const std::string text = api::to_json(json);
  if (read_file(status_path(options_)).value_or("") == text) return;
  if (const auto saved = write_file(status_path(options_), text, 0600); !saved.ok())
    Log("node").warn("cannot save the state of backups", "error", saved.error().message());
}

std::optional<api::Seconds> Status::due(const DestinationStatus& destination, int count,
                                        api::Seconds started) const {
  const auto schedule = api::CronSchedule::parse(options_.backup_schedule_cron);
  if (!schedule.ok() || options_.is_copy) return std::nullopt;
  // The first backup is due at once.
  const std::optional<Manifest>& last = destination.newest;
  const api::Seconds since = last ? api::Seconds(std::chrono::seconds(seconds_of(last->time))) : started;
  return schedule->next(since, api::TimeZone::local(), last ? count : count - 1);
}

bool Status::has_new_damage(const DestinationStatus& destination) const {
  return std::ranges::any_of(records, [&destination](const DestinationRecord& each) {
    return each.address == destination.address && each.has_new_damage() && destination.newest &&
           each.last_number == destination.newest->number;
  });
}

const Manifest* Status::newest() const {
  const Manifest* out = nullptr;
  for (const DestinationStatus& each : destinations)
    if (each.newest && (out == nullptr || each.newest->number > out->number)) out = &*each.newest;
  return out;
}

void Status::add_problems(const DestinationStatus& destination, api::Seconds started, api::Seconds now,
                          Problems& out) const {
  const auto add = [&](const std::string& key, Finding problem) {
    if (destinations.size() > 1) problem.what = fmt::format("in {}, {}", destination.address, problem.what);
    add_problem(out, destination.address + key, std::move(problem));
  };
  const std::optional<Manifest>& last = destination.newest;
  const std::string age = last ? "the newest is from " + last->time : "there is none yet";
  if (!destination.backup_error.empty())
    add("",
        {"", "BackupFailed", fmt::format("the last backup failed, and {}: {}", age, destination.backup_error),
         backup_again()});
  else if (!last && std::ranges::any_of(records, [&destination](const DestinationRecord& each) {
             return each.address == destination.address && each.last_number > 0 && each.backups.empty();
           }))
    add("", {"", "BackupOld", "no backup is left in the destination", run_on_cluster("mk backup now")});
  else if (const auto late = due(destination, 2, started);
           late && now >= *late && now >= started + std::chrono::minutes(10))
    add("", {"", "BackupOld", "at least two scheduled backups are missing; " + age,
             run_on_cluster("mk backup now")});
  if (!destination.prune_error.empty())
    add("", {"", "BackupPruneFailed", "old backups were not deleted: " + destination.prune_error,
             run_on_cluster("mk backup check; mk backup now")});
  if (!destination.check_error.empty())
    add("", {"", "BackupCheckFailed", "the backups could not be read back: " + destination.check_error,
             run_on_cluster("mk backup check", "after you removed the cause")});
  if (!last) return;
  for (const std::string& risk : last->risks) add(risk, {"", "BackupAtRisk", risk, backup_again()});
  for (const Entry& entry : last->entries) {
    if (!entry.error.empty())
      add(entry.repository,
          {entry.subject(), "VolumeBackupFailed",
           fmt::format("the last backup lacks it, and {}: {}",
                       entry.snapshot.empty() ? "it has no backup" : "its newest is from " + entry.time,
                       node_error(entry)),
           backup_again()});
    else if (!entry.inconsistency.empty())
      add(entry.repository,
          {entry.subject(), "VolumeBackupInconsistent",
           "its newest backup is not of one instant, so a database in it may not open: " + node_error(entry),
           backup_again()});
  }
  for (const Omission& each : last->omitted)
    if (each.kind == Omission::Kind::kNotIncluded)
      add(each.volume, {each.subject(), "VolumeNotSaved", "the last backup lacks it: " + each.reason,
                        Advice::decision(parse_advice(each.command).steps, "")});
  for (const UnsavedPlace& each : last->unsaved)
    add(each.subject + each.reason,
        {each.subject, "VolumeNotSaved",
         "the last backup lacks " + each.reason +
             (each.opt_out.empty() ? "" : ". If that needs no backup, run `" + each.opt_out + "`"),
         Advice::decision(parse_advice(each.command).steps, each.condition)});
}

Status::Problems Status::problems(api::Seconds started, api::Seconds now) const {
  Problems out;
  const auto add = [&out](const std::string& key, Finding problem) {
    add_problem(out, key, std::move(problem));
  };
  for (const DestinationStatus& each : destinations) add_problems(each, started, now, out);
  for (const DestinationRecord& each : records) add_recorded_problems(each, out);
  if (!marks_error.empty())
    add("", {"", "RestoreWaiting", "the restore of the site cannot continue yet: " + marks_error,
             run_on_cluster("mk kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations")});
  if (newest() != nullptr && !owner_has_password(options_))
    add("", {"", "BackupPasswordNotSaved",
             "no backup can be restored on another machine without the password, which only the servers have",
             Advice::next_step(AdviceStep::on_machine("mk backup password"),
                               "keep its output outside the cluster")});
  for (const StoredPlan& each : plans) {
    const ObjectRequest& request = each.plan.request;
    if (each.plan.message.empty()) continue;
    const bool has_failed = each.plan.phase == NamespacePlan::Phase::kFailed;
    add(each.uid, {"namespace " + request.target(), "RestoreWaiting",
                   fmt::format("its restore {}: {}. {}", has_failed ? "has failed" : "is unfinished",
                               each.plan.message, way_out(each)),
                   Advice::next_step(AdviceStep::on_cluster(
                       "mk backup restore --namespace {} --to-namespace {} --with-objects --dry-run",
                       {request.ns, request.target()}))});
  }
  std::vector<Entry> restores = images;
  for (const Operation& operation : operations) {
    if (operation.status.message.empty() || operation.status.phase == volumes::Phase::kCancelling) continue;
    for (const volumes::Item& item : operation.status.items) {
      if (operation.spec.is_move())
        add(item.volume,
            {"volume " + item.volume, "MoveWaiting", operation.status.message + ". " + way_out(operation),
             run_on_cluster("mk kubectl get nodes")});
      else
        restores.emplace_back(entry_of(item)).error = error_of(operation, item) + ". " + way_out(operation);
    }
  }
  for (const Entry& entry : restores) {
    const AdviceStep hand_over = AdviceStep::on_cluster("mk backup restore --node {}", {entry.node});
    Finding finding(entry.subject(), "RestoreWaiting",
                    "its restore has failed, and is repeated: " + node_error(entry),
                    Advice::next_step(AdviceStep::on_cluster("mk kubectl get node {}", {entry.node})));
    if (entry.cause == ErrorCause::kOtherMachine)
      finding.advice = Advice::decision({hand_over}, "if this machine is the successor");
    else if (unreached.contains(entry.node))
      finding.what += fmt::format(
          ". If that machine is lost, `mk node remove {0} --lost; mk backup restore --node {0}` places its "
          "data on another",
          shell_word(entry.node));
    add(entry.subject(), std::move(finding));
  }
  return out;
}

void Status::report(api::Seconds started, api::Seconds now) {
  const auto present = problems(started, now);
  for (const std::string& key : std::exchange(reported_, {}))
    if (!present.contains(key)) reporter_.resolve(key);
  for (const auto& [key, problem] : present) {
    reporter_.report(key, problem);
    reported_.insert(key);
  }
}

api::Json Status::summary() const {
  api::JsonArray items;
  for (const DestinationStatus& each : destinations) {
    const auto record = std::ranges::find(records, each.address, &DestinationRecord::address);
    const bool is_damaged = record != records.end() && !describe_problems(*record).empty();
    // Only the server that has made or listed a backup knows its time.
    const bool has_newer =
        record != records.end() && std::ranges::any_of(record->backups, [&each](const KnownBackup& known) {
          return known.presence == Presence::kPresent && !known.is_foreign &&
                 known.number > (each.newest ? each.newest->number : 0);
        });
    items.push_back(
        api::JsonObject{{"destination", each.address},
                        {"time", each.newest && !has_newer ? each.newest->time : ""},
                        {"madeElsewhere", has_newer},
                        {"failing", !(each.backup_error + each.check_error).empty() || is_damaged}});
  }
  return api::JsonObject{{"items", std::move(items)}};
}

std::string Status::metrics() const {
  if (destinations.empty()) return "";
  MetricSet out;
  const bool is_failing =
      std::ranges::any_of(destinations,
                          [](const DestinationStatus& each) {
                            return !(each.backup_error + each.prune_error + each.check_error).empty();
                          }) ||
      std::ranges::any_of(records,
                          [](const DestinationRecord& each) { return !describe_problems(each).empty(); });
  const Manifest* last = newest();
  out.set(kBackupFailing, "", is_failing ? 1 : 0);
  out.set(kBackupTime, "", static_cast<double>(last != nullptr ? seconds_of(last->time) : 0));
  for (const Entry& entry : last != nullptr ? last->entries : std::vector<Entry>()) {
    if (entry.volume.empty()) continue;
    const std::string labels = fmt::format("{},{},{}", metric_label("namespace", entry.ns),
                                           metric_label("persistentvolumeclaim", entry.claim),
                                           metric_label("persistentvolume", entry.volume));
    out.set(kVolumeTime, labels, static_cast<double>(seconds_of(entry.time)));
    out.set(kVolumeConsistent, labels, !entry.snapshot.empty() && entry.inconsistency.empty() ? 1 : 0);
  }
  return out.text();
}

}  // namespace mk::backup
