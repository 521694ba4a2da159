#include "site_restore.h"

#include <fmt/core.h>

#include <algorithm>
#include <boost/json/object.hpp>
#include <ranges>

#include "contents/selection.h"
#include "contents/site_files.h"
#include "destination/ledger.h"
#include "destination/own_line.h"
#include "destination/password.h"
#include "destination/saved_credentials.h"
#include "destination/turn.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/host_path_marks.h"
#include "mk/api/record.h"
#include "mk/api/resource.h"
#include "mk/api/volume_hold.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/instance/cluster_copy.h"
#include "mk/instance/health_notes.h"
#include "mk/rt/clock.h"
#include "mk/snapshots/snapshots.h"
#include "operations/restore.h"
#include "operations/trash_search.h"
#include "restoring/succession.h"
#include "restoring/suspension.h"
#include "status.h"

namespace mk::backup {
namespace {

std::string site_plan_path(const instance::Options& options) {
  return options.paths().backup() + "/site-restore.json";
}

std::string present_cluster_id(const instance::Options& options) {
  return std::string(trim(read_file(options.paths().cluster_id()).value_or("")));
}

// The subjects of the entries whose snapshots no destination has.
std::vector<std::string> lost_entries(const AllBackups& all, const Manifest& manifest) {
  std::map<std::string, Catalog> catalogs;
  for (const Located& each : all.backups)
    catalogs.try_emplace(each.catalog.destination().text(), each.catalog);
  std::vector<std::string> out;
  for (const Entry& entry : manifest.entries) {
    const auto has_it = [&entry](const auto& each) {
      const auto files = each.second.snapshot_files(entry.repository);
      return files.ok() && files->contains(entry.snapshot);
    };
    if (!entry.snapshot.empty() && std::ranges::none_of(catalogs, has_it)) out.push_back(entry.subject());
  }
  return out;
}

// The cluster's records are not available yet, so each destination says itself what is damaged.
std::vector<DestinationRecord> marked_records(const AllBackups& all) {
  std::vector<DestinationRecord> out;
  for (const auto& [catalog, backup] : all.backups) {
    const std::string& address = catalog.destination().text();
    if (std::ranges::count(out, address, &DestinationRecord::address) == 0)
      read_marked_damage(catalog, out.emplace_back(DestinationRecord{.address = address}));
    std::ranges::find(out, address, &DestinationRecord::address)
        ->backups.push_back({backup.snapshot, backup.number});
  }
  return out;
}

// The password shows that the keys in these backups were replaced, and only a server or a destination that
// was there has the new ones.
Result<void> check_knows_rotation(const instance::Options& options, const AllBackups& all,
                                  const Choice& choice) {
  const auto has_missed = [&options](const Located& each) {
    return has_missed_change(options, each.catalog.destination());
  };
  if (file_exists(options.paths().revocations()) || !std::ranges::all_of(all.backups, has_missed))
    return ok();
  const std::string why =
      "the destination was away during `mk certificate rotate-ca`, so its backups bring the earlier keys and "
      "credentials back";
  if (choice.number == 0)
    return Error(Reason::kConflict,
                 fmt::format("{}. Restore from another destination. If there is none, add --number {}, and "
                             "repeat \"After a leak\" of the manual before you open the network",
                             why, all.backups.front().backup.number));
  fmt::print("warning: {}. Repeat \"After a leak\" of the manual before you open the network\n", why);
  return ok();
}

// The newest backup that fits, unless those that fit are of lines that have diverged.
Result<Located> choose_site_backup(const AllBackups& all, const Choice& choice) {
  const auto found =
      std::ranges::find_if(all.backups, [&choice](const Located& each) { return each.backup.fits(choice); });
  if (found == all.backups.end())
    return Error(Reason::kNotFound, "there is no such backup; `mk backup list` shows them");
  std::vector<Listed> fitting = all.of_site(found->backup.site);
  std::erase_if(fitting, [&choice](const Listed& each) { return !each.fits(choice); });
  const std::string why = describe_divergence(fitting);
  if (why.empty()) return *found;
  return Error(Reason::kConflict, fmt::format("{}. Nothing was changed. {}", why, "Choose one with --line"));
}

// A destination with a later password has backups that could not be listed.
Line line_of_restore(const AllBackups& all, const Listed& chosen) {
  std::map<std::string, std::string> newest;  // by destination
  for (const Located& each : all.backups)
    if (!all.has_later_password) newest.try_emplace(each.catalog.destination().text(), each.backup.snapshot);
  const auto read = std::views::values(newest);
  return line_from(chosen, all.of_site(chosen.site), {read.begin(), read.end()},
                   rt::format_time(rt::make_real_clock()->now()));
}

// The restored store is older than its own backup, and this machine may have made backups of another line.
void note_newest_backups(const instance::Options& options, const AllBackups& all) {
  Status status(options);
  for (DestinationStatus& each : status.destinations) {
    const auto newest = std::ranges::find(
        all.backups, each.address, [](const Located& one) { return one.catalog.destination().text(); });
    each.newest.reset();
    if (newest == all.backups.end()) continue;
    if (const auto manifest = newest->catalog.load(newest->backup); manifest.ok())
      each.newest = manifest->summary();
  }
  status.save();
}

struct DownloadedSite {
  Manifest manifest;
  Located source;
  std::vector<snapshots::LaterCredentials> credentials;
  Line line;
  AllBackups all;
};

Result<DownloadedSite> download_site(const instance::Options& options, const Choice& choice,
                                     const std::string& directory) {
  MK_TRY(check_settings(options));
  MK_ASSIGN(AllBackups all,
            find_backups(options, directory + "/transit", "", std::make_shared<restic::Control>()));
  for (const std::string& note : all.notes) fmt::print("warning: {}\n", note);
  if (all.has_later_password && choice.number == 0)
    return Error(Reason::kUnauthorized,
                 "this password is not the newest one. Give the output of `mk backup password` from after "
                 "the last `mk certificate rotate-ca`. If that is lost, --number chooses one of the earlier "
                 "backups, which `mk backup list` shows");
  if (all.backups.empty())
    return Error(Reason::kNotFound, join(options.backup_destinations, " and ") +
                                        " holds no backup; check the path, and that its disk is mounted");
  MK_TRY(check_knows_rotation(options, all, choice));
  MK_ASSIGN(const Located found, choose_site_backup(all, choice));
  const auto& [catalog, backup] = found;
  const Line line = line_of_restore(all, backup);
  all.keep_line(backup.site, line);
  fmt::print("restoring backup {}, made {} on {}\n", backup.number, backup.time, backup.server);
  if (auto restored = catalog.program(backup.repository).restore(backup.snapshot, directory); !restored.ok())
    return std::move(restored).error().wrap(
        fmt::format("backup {} could not be read; --number chooses another", backup.number));
  ChosenBackup chosen;
  MK_ASSIGN(chosen.manifest, choice.number == 0 ? load_freshest(all, found) : catalog.load(backup));
  const auto records = marked_records(all);
  note_damage(chosen, records);
  if (choice.number == 0) prefer_sound(chosen, backups_before(all, chosen.manifest), records);
  MK_TRY(check_determined(chosen));
  for (const std::string& note : chosen.notes) fmt::print("note: {}\n", note);
  const auto lost = lost_entries(all, chosen.manifest);
  if (!lost.empty() && choice.number == 0)
    return Error(Reason::kNotFound, fmt::format("the destination has lost the data of {} in backup {}. "
                                                "Nothing was changed. Choose an earlier backup with "
                                                "--number, or this one to restore the rest",
                                                join(lost, ", "), backup.number));
  for (const std::string& subject : lost)
    fmt::print("warning: {}: the destination has lost its data, so its restore waits\n", subject);
  return DownloadedSite{chosen.manifest, found, read_saved_credentials(all, chosen.manifest), line, all};
}

// The plan is written first, so that no start follows the reset without it. It counts once the cluster's id
// has changed.
Result<void> write_site_plan(const instance::Options& options, const Manifest& manifest, const Line& line) {
  // A repeated command finds the id that its interrupted run has written.
  const auto earlier = api::parse_json(read_file(site_plan_path(options)).value_or(""), own_data());
  // An earlier trial was no server of the site either.
  const bool is_new = present_cluster_id(options).empty() || file_exists(options.paths().copy_mark()) ||
                      (earlier.ok() && api::flag(*earlier, "newMachine"));
  MK_TRY(make_dirs(options.paths().backup(), 0700));
  return write_file(
      site_plan_path(options),
      api::to_json(api::JsonObject{
          {"manifest", manifest.summary().to_json()},
          {"line", api::record::encode(line)},
          {"formerCluster", present_cluster_id(options)},
          {"foreignFiles", api::texts(show_found_files(manifest, snapshots::node_name_of(options),
                                                       present_cluster_id(options)))},
          {"newMachine", is_new}}),
      0600);
}

Result<void> restore_site_from(instance::Options& options, const Choice& choice, SitePurpose purpose,
                               const std::string& directory) {
  if (purpose != SitePurpose::kTrial && file_exists(options.paths().copy_mark()))
    return Error(Reason::kConflict, "this machine has a trial cluster. Add --trial, or first run `mk leave`");
  MK_ASSIGN(const DownloadedSite site, download_site(options, choice, directory));
  const Manifest& manifest = site.manifest;
  const auto snapshots = names_in(directory + "/" + kSnapshotDirectory);
  const auto snapshot =
      std::ranges::find_if(snapshots, [](const std::string& name) { return !name.starts_with('.'); });
  if (snapshot == snapshots.end())
    return Error(Reason::kInvalid, "the backup holds no snapshot of the cluster");
  MK_ASSIGN(const std::string token, read_file(directory + "/" + kTokenFile));
  if (purpose == SitePurpose::kTrial) MK_TRY(instance::mark_as_trial(options.paths()));
  MK_TRY(plan_suspension(options, present_cluster_id(options), manifest.server));
  MK_TRY(write_site_plan(options, manifest, site.line));
  MK_TRY(note_trial(options));
  instance::Options reset = options;
  reset.token = trim(token);
  reset.cluster_reset = true;
  reset.cluster_reset_restore_path = fmt::format("{}/{}/{}", directory, kSnapshotDirectory, *snapshot);
  if (snapshots::reset_cluster(std::move(reset), site.credentials) != 0)
    return Error(Reason::kInternalError, "the site was not restored");
  MK_TRY(adopt_passwords(options, site.source.catalog.destination()));
  note_newest_backups(options, site.all);
  if (purpose != SitePurpose::kTrial)
    (void)mark_continued(site.source.catalog, site.source.backup);  // The destination may be read-only.
  MK_ASSIGN(const std::string settings, install_site_files(options, directory));
  if (!settings.empty())
    fmt::print("The old server's settings are in {}, without its name and addresses.\n", settings);
  if (options.backup_schedule_cron.empty() && purpose != SitePurpose::kTrial)
    fmt::print(
        "warning: backup-schedule-cron is empty, so this server makes no scheduled backups, and tells the "
        "destination of no revocation before its first backup. Unless this is a trial, remove that setting "
        "from {} and its drop-ins\n",
        options.config_file);
  const auto volumes = std::ranges::count_if(manifest.entries, [](const Entry& each) {
    return !each.volume.empty() && !each.snapshot.empty() && !each.is_external;
  });
  fmt::print(
      "After its start, mk restores the images and {} volumes. Pods wait for their data, and `mk volume "
      "list` shows the state.\n",
      volumes);
  std::puts("CronJobs do not catch up on the runs that were due since the backup.");
  if (const auto shown = show_suspended_work(site.source, directory + "/transit"); !shown.ok())
    fmt::print("warning: the work that is suspended cannot be listed here, and `mk doctor` names it: {}\n",
               shown.error().message());
  show_newer_trash(options, manifest);
  for (const Omission& each : manifest.omitted)
    if (each.kind != Omission::Kind::kEmpty)
      fmt::print("warning: {}: the backup lacks it: {}\n", each.subject(), each.reason);
  for (const UnsavedPlace& each : manifest.unsaved)
    fmt::print("warning: {}: the backup lacks {}\n", each.subject, each.reason);
  for (const Entry& entry : manifest.entries) {
    if (entry.is_external && !entry.snapshot.empty())
      fmt::print("warning: {}: {}\n", entry.subject(), why_not_in_place(entry));
    if (!entry.error.empty())
      fmt::print("warning: {}: {}\n", entry.subject(),
                 entry.snapshot.empty() ? "the backup lacks it" : "its data is from " + entry.time);
    if (!entry.inconsistency.empty())
      fmt::print("warning: {}: its backup is not consistent: {}\n", entry.subject(), entry.inconsistency);
  }
  return ok();
}

rt::Task<Result<void>> remove_at_once(const Run& run, api::Gvr resource, api::Key key) {
  client::DeleteOptions options;
  options.grace_period_seconds = 0;
  auto gone = co_await run.server.admin.remove(std::move(resource), std::move(key), std::move(options));
  if (!gone.ok() && !gone.error().is(Reason::kNotFound)) co_return std::move(gone).error();
  co_return ok();
}

// The garbage collector of pods would delete them too, a minute later.
rt::Task<Result<void>> remove_node(const Run& run, std::string node) {
  MK_CO_TRY(co_await remove_at_once(run, api::resources::kNodes, api::Key("", node)));
  MK_CO_ASSIGN(const auto pods, co_await run.list(api::resources::kPods));
  for (const api::Object& pod : pods)
    if (api::corev1::Pod(pod).spec().node_name() == node)
      (void)co_await remove_at_once(run, api::resources::kPods, pod.key());
  co_return ok();
}

// The hostPaths whose pods must wait for their files. An agent creates its own again.
std::set<std::string, std::less<>> awaited_host_paths(const api::places::Site& site,
                                                      const Manifest& manifest) {
  using api::places::Place;
  std::set<std::string, std::less<>> out;
  for (const api::places::Workload& workload : site.workloads())
    for (const Place& place : workload.places) {
      const bool is_in_volume =
          place.kind == Place::Kind::kHostPath && !site.volumes_of(workload, place).empty();
      if (!is_in_volume && (workload.kind == "daemonset" || place.is_opted_out)) continue;
      if (place.kind == Place::Kind::kHostPath) out.insert(place.name);
      if (place.kind != Place::Kind::kClaim) continue;
      const api::Object volume = site.volume_of(workload.object.ns(), place.name);
      const auto needs_no_files = [&volume](const Omission& each) {
        return each.uid == volume.uid() && each.kind != Omission::Kind::kNotIncluded;
      };
      if (volume && std::ranges::none_of(manifest.omitted, needs_no_files))
        out.insert(api::places::normal_path(api::corev1::PersistentVolume(volume).spec().host_path().path()));
    }
  return out;
}

// Makes the kubelet look for the files of the node's hostPaths, even if the machine is the same.
rt::Task<Result<void>> doubt_host_paths(const Run& run, Manifest manifest, std::string name,
                                        bool is_new_machine) {
  using namespace api::places;
  MK_CO_ASSIGN(auto lists, co_await run.list_site());
  const Site site(std::move(lists));
  const api::Object node = site.find("nodes", "", name);
  if (!node) co_return ok();
  const auto awaited = awaited_host_paths(site, manifest);
  api::Draft<api::corev1::Node> change;
  change.metadata().uid().set(node.uid());
  for (const auto& [key, value] : api::corev1::Node(node).metadata().annotations()) {
    if (!key.starts_with(kHostPathRecord) || value.starts_with(kLostMachine)) continue;
    // A file that a pod writes into a volume before its restore would count as the volume's data.
    if (const api::Object around = site.volume_around(name, std::string(recorded_path(value)));
        around && api::volume::hold_of(around).is_active())
      change.metadata().annotations()[key].set(
          fmt::format("{}{}:{}", kHeldVolume, around.name(), recorded_path(value)));
    else if (awaited.contains(recorded_path(value)))
      change.metadata().annotations()[key].set(fmt::format(
          "{}{}", is_new_machine || value.starts_with(kRestoredMachine) ? kRestoredMachine : kSameMachine,
          recorded_path(value)));
    else if (is_new_machine)
      change.metadata().annotations()[key].set_null();
  }
  MK_CO_TRY(co_await run.merge(api::resources::kNodes, node.key(), change.patch()));
  co_return ok();
}

}  // namespace

int restore_site(instance::Options options, const Choice& choice, SitePurpose purpose) {
  const std::string directory = options.data_dir + "/backup-restore";
  auto done = make_dirs(options.data_dir, 0755);
  instance::open_health_notes(options.data_dir);
  if (done.ok() && ::geteuid() == 0 && instance::own_health_notes().empty())
    done =
        Error(Reason::kConflict, "mk runs with this data directory; stop it first with `systemctl stop mk`");
  if (done.ok()) {
    done = remove_tree(directory);
    if (done.ok()) done = make_dirs(directory, 0700);
    if (done.ok()) done = restore_site_from(options, choice, purpose, directory);
    if (const auto removed = remove_tree(directory); done.ok()) done = removed;
  }
  std::fflush(stdout);
  if (!done.ok()) fmt::print(stderr, "mk backup: {}\n", done.error().message());
  return done.ok() ? 0 : 1;
}

rt::Task<Result<void>> continue_site_restore(const Run& run, std::string& replaced_node) {
  const instance::Options& options = run.server.options;
  if (!file_exists(site_plan_path(options))) {
    // After a reset, the line must begin now. The first job repeats a failure.
    if (!options.backup_destinations.empty()) (void)co_await own_line(run);
    co_return co_await finish_succession(run);
  }
  MK_CO_ASSIGN(const std::string text, read_file(site_plan_path(options)));
  MK_CO_ASSIGN(const api::Json plan, api::parse_json(text, own_data()));
  MK_CO_ASSIGN(const Manifest manifest, Manifest::from_json(api::Json(api::object(plan, "manifest"))));
  MK_CO_ASSIGN(const std::string site, co_await site_id(run));
  if (site == manifest.site && api::str(plan, "formerCluster") != run.server.files.cluster_id) {
    // A failure must not delay the holds, without which pods would start. An earlier release has planned no
    // line.
    const auto line = api::record::decode<Line>(api::Json(api::object(plan, "line")));
    const auto recorded = line.ok() && !line->began.empty() ? co_await record_line(run, *line) : ok();
    // A machine with the name of a node is that node's successor, and no other's. A repeated attempt may find
    // the Node that it has registered itself.
    MK_CO_ASSIGN(const api::Object own, co_await run.find_node(snapshots::node_name_of(options)));
    const bool is_stranger = !own || has_begun_succession(run) ||
                             api::corev1::Node(own).metadata().creation_timestamp() > manifest.time;
    if (api::flag(plan, "newMachine") && is_stranger && manifest.server != snapshots::node_name_of(options))
      run.predecessor = manifest.server;
    MK_CO_TRY(co_await mark_missing(run, manifest, "", api::strings(plan, "foreignFiles")));
    const std::string restored = run.predecessor.empty() ? snapshots::node_name_of(options) : run.predecessor;
    MK_CO_TRY(co_await doubt_host_paths(run, manifest, restored, api::flag(plan, "newMachine")));
    MK_CO_TRY(co_await remove_at_once(run, api::resources::kLeases, kTurnLease));
    (void)co_await share_adopted_password(run);  // The next backup repeats it.
    if (!run.predecessor.empty()) {
      replaced_node = manifest.server;
      MK_CO_TRY(co_await begin_succession(run, manifest.server));
      MK_CO_TRY(co_await remove_node(run, manifest.server));
    }
    MK_CO_TRY(recorded);
  }
  MK_CO_TRY(remove_tree(site_plan_path(options)));
  co_return co_await finish_succession(run);
}

}  // namespace mk::backup
