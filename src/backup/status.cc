#include "status.h"

#include <fmt/core.h>

#include <boost/json/object.hpp>

#include "destination.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/metrics.h"
#include "mk/rt/clock.h"
#include "operation_steps.h"
#include "operations.h"

namespace mk::backup {
namespace {

constexpr Metric kBackupFailing{
    "mk_backup_failing", "gauge",
    "1 if the last backup, its pruning or the last check of the backups has failed."};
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

}  // namespace

// What was true of another destination says nothing of this one.
Status::Status(const instance::Options& options) : options_(options) {
  const auto json = api::parse_json(read_file(status_path(options)).value_or(""));
  if (!json.ok() || api::str(*json, "destination") != options.backup_destination) return;
  if (auto manifest = Manifest::from_json(api::Json(api::object(*json, "newest"))); manifest.ok())
    newest = std::move(*manifest);
  backup_error = api::str(*json, "backupError");
  prune_error = api::str(*json, "pruneError");
  check_error = api::str(*json, "checkError");
  other_writer = api::str(*json, "otherWriter");
  checked = api::str(*json, "checked");
  checks = api::num(*json, "checks");
}

void Status::save() const {
  if (options_.backup_destination.empty()) return;
  const api::Json json = api::JsonObject{{"destination", options_.backup_destination},
                                         {"newest", newest ? newest->to_json() : api::Json()},
                                         {"backupError", backup_error},
                                         {"pruneError", prune_error},
                                         {"checkError", check_error},
                                         {"otherWriter", other_writer},
                                         {"checked", checked},
                                         {"checks", checks}};
  const std::string text = api::to_json(json);
  if (read_file(status_path(options_)).value_or("") == text) return;
  if (const auto saved = write_file(status_path(options_), text, 0600); !saved.ok())
    Log("node").warn("cannot save the state of backups", "error", saved.error().message());
}

std::optional<api::Seconds> Status::due(int count, api::Seconds started) const {
  const auto schedule = api::CronSchedule::parse(options_.backup_schedule_cron);
  if (!schedule.ok() || options_.backup_destination.empty() || options_.is_copy) return std::nullopt;
  // The first backup is due at once.
  std::optional<api::Seconds> at =
      newest ? api::Seconds(std::chrono::seconds(seconds_of(newest->time))) : started;
  const api::TimeZone zone = api::TimeZone::local();
  for (int missed = newest ? 0 : 1; at && missed < count; ++missed) at = schedule->next(*at, zone);
  return at;
}

std::map<std::string, LastingProblem> Status::problems(api::Seconds started, api::Seconds now) const {
  std::map<std::string, LastingProblem> out;
  const auto add = [&out](const std::string& key, LastingProblem problem) {
    out.emplace(problem.reason + " " + key, std::move(problem));
  };
  const std::string age = newest ? "the newest is from " + newest->time : "there is none yet";
  if (!backup_error.empty())
    add("", {"", "BackupFailed", fmt::format("the last backup failed, and {}: {}", age, backup_error),
             "mk backup now    # after you removed the cause"});
  else if (const auto late = due(2, started);
           late && now >= *late && now >= started + std::chrono::minutes(10))
    add("", {"", "BackupOld", "at least two scheduled backups are missing; " + age, "mk backup now"});
  if (!prune_error.empty())
    add("", {"", "BackupPruneFailed", "old backups were not deleted: " + prune_error, "mk backup check"});
  if (!check_error.empty())
    add("", {"", "BackupCheckFailed", "the backups could not be read back: " + check_error,
             "mk backup check    # if the destination is damaged, choose another --backup-destination"});
  if (!other_writer.empty())
    add("", {"", "BackupDestinationShared",
             "a restored copy of this cluster on " + other_writer +
                 " adds backups to the same destination, so the newest may not be this cluster's",
             "mk backup list    # then stop that copy, and delete its backups"});
  if (!marks_error.empty())
    add("", {"", "RestoreWaiting", "the restore of the site cannot continue yet: " + marks_error,
             "mk kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations"});
  if (newest && options_.backup_password_file.empty() && !file_exists(password_shown_mark(options_)))
    add("", {"", "BackupPasswordNotSaved",
             "no backup can be restored on another machine without the password, which only the servers have",
             "mk backup password    # and keep it outside the cluster"});
  for (const Entry& entry : newest ? newest->entries : std::vector<Entry>()) {
    if (!entry.error.empty())
      add(entry.repository,
          {entry.subject(), "VolumeBackupFailed",
           fmt::format("the last backup lacks it, and {}: {}",
                       entry.snapshot.empty() ? "it has no backup" : "its newest is from " + entry.time,
                       entry.error),
           "mk backup now    # after you removed the cause"});
    else if (!entry.inconsistency.empty())
      add(entry.repository, {entry.subject(), "VolumeBackupInconsistent",
                             "its newest backup is not of one instant, so a database in it may not open: " +
                                 entry.inconsistency,
                             "mk backup now    # after you removed the cause"});
  }
  for (const Omission& each : newest ? newest->omitted : std::vector<Omission>())
    if (each.kind == Omission::Kind::kNotIncluded)
      add(each.volume,
          {each.subject(), "VolumeNotSaved", "the last backup lacks it: " + each.reason, each.command});
  std::vector<Entry> restores = images;
  for (const Operation& operation : operations) {
    if (operation.status.message.empty() || operation.status.phase == volumes::Phase::kCancelling) continue;
    for (const volumes::Item& item : operation.status.items) {
      if (operation.spec.is_move())
        add(item.volume, {"volume " + item.volume, "MoveWaiting",
                          operation.status.message + ". " + way_out(operation), "mk kubectl get nodes"});
      else
        restores.emplace_back(entry_of(item)).error = error_of(operation, item) + ". " + way_out(operation);
    }
  }
  for (const Entry& entry : restores)
    add(entry.subject(),
        {entry.subject(), "RestoreWaiting", "its restore is repeated until it succeeds: " + entry.error,
         fmt::format("mk kubectl get node {0}    # if that machine is lost, `mk kubectl delete node {0}` "
                     "places its data on another",
                     entry.node)});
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

std::string Status::metrics() const {
  if (options_.backup_destination.empty()) return "";
  MetricSet out;
  out.set(kBackupFailing, "", backup_error.empty() && prune_error.empty() && check_error.empty() ? 0 : 1);
  out.set(kBackupTime, "", static_cast<double>(newest ? seconds_of(newest->time) : 0));
  for (const Entry& entry : newest ? newest->entries : std::vector<Entry>()) {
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
