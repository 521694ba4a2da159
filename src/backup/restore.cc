#include "restore.h"

#include <fmt/core.h>

#include <algorithm>
#include <boost/json/array.hpp>

#include "mk/api/mirror.h"
#include "mk/api/resource.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/base/log.h"
#include "placement.h"
#include "save.h"

namespace mk::backup {
namespace {

using namespace api::volume;
namespace corev1 = api::corev1;

constexpr auto kRegistrationPatience = std::chrono::seconds(30);

// Each step includes those before it.
enum class RestoreStep { kDownload, kStopPods, kExchange };

// The namespace of the restore in place that the volume is part of, or was until its mark was removed; else
// "".
std::string restore_group(const api::Object& volume) {
  const bool is_part = volume.annotation(kRestore) == kRestoreReplace ||
                       (!volume.annotation(kRequestedIn).empty() &&
                        !volume.annotation(kRestoreFrom).empty() && volume.annotation(kMoveTo).empty());
  return is_part ? entry_of(volume).ns : "";
}

// Nodes can write their own annotations, so the images that they get are not recorded there.
std::string pending_images_path(const Run& run) {
  return run.server.options.paths().backup() + "/pending-images.json";
}

std::vector<Entry> read_pending_images(const Run& run) {
  const auto json = api::parse_json(read_file(pending_images_path(run)).value_or(""));
  std::vector<Entry> out;
  if (json.ok() && json->is_array())
    for (const api::Json& each : json->get_array())
      if (auto entry = Entry::from_json(each); entry.ok()) out.push_back(std::move(*entry));
  return out;
}

// Replaces the record of a node's images, or removes it if the entry has no snapshot.
Result<void> set_pending_images(const Run& run, Entry images) {
  api::JsonArray out;
  for (const Entry& each : read_pending_images(run))
    if (each.node != images.node) out.push_back(each.to_json());
  images.error.clear();  // it is that of a later backup
  if (!images.snapshot.empty()) out.push_back(images.to_json());
  return write_file(pending_images_path(run), api::to_json(api::Json(std::move(out))), 0600);
}

// A backup has an image's names and unpacked layers as its node has stored them, so no digest can verify
// them.
constexpr const char* kImagesStayOnNode =
    "its machine is gone, and the images of an agent go only to an agent of its name; import them again with "
    "`mk images import`";

// `is_named`: the administrator has named the node, so its present machine may have the images.
rt::Task<Result<Entry>> mark_images(const Run& run, Entry images, bool is_named) {
  MK_CO_ASSIGN(const Machine machine, co_await run.machine(images.node));
  // The backups of v1.37.3+mk.3 do not record the role, but the restored store has it.
  if (const Entry present = machine.node ? images_of(machine.node) : Entry();
      images.machine.empty() && present.repository == images.repository)
    images.is_from_server = images.is_from_server || present.is_from_server;
  if (!images.is_from_server && (!machine.node || (machine.is_server && !machine.has_saved(images)))) {
    images.skipped = kImagesStayOnNode;
    co_return images;
  }
  if (is_named || machine.has_saved(images)) images.machine = machine.id;
  MK_CO_TRY(set_pending_images(run, images));
  co_return images;
}

// Gives a node's present machine the volumes of its predecessor, at paths that its own settings allow. A
// volume that has data at another path stays withheld, because a new path would hide that data.
rt::Task<Result<void>> hand_over_volumes(const Run& run, std::string name) {
  MK_CO_ASSIGN(const api::Object node, co_await run.find(api::resources::kNodes, api::Key("", name)));
  MK_CO_ASSIGN(const auto volumes, co_await run.list(kVolumes));
  const auto source = [](corev1::PersistentVolume of) {
    return std::pair(of.spec().local().path(), of.spec().host_path().path());
  };
  for (const api::Object& volume : volumes) {
    if (!node || !is_withheld(volume, name)) continue;
    api::Object placed = volume;
    if (volume.label(kLocalPathNode) == name) {
      MK_CO_ASSIGN(placed, co_await restored_on(run, volume, node));
    }
    // The API lets only a restore change the path.
    const bool may_move =
        volume.annotation(kRestore) == kRestoreIfMissing && volume.annotation(kLocalPathData) != kDataPresent;
    if (!may_move && source(placed) != source(volume)) continue;
    api::Draft<corev1::PersistentVolume> given(may_move ? placed : volume);
    given.metadata().annotations()[withheld_key(name)].erase();
    // A path without the volume's name may hold other data on the successor, as on any other node.
    const auto [local, host] = source(placed);
    if (volume.annotation(kRestore) == kRestoreIfMissing && volume.label(kLocalPathNode) == name &&
        volume.annotation(kMoveTo).empty() &&
        (local.empty() ? host : local).find(volume.name()) == std::string_view::npos)
      given.metadata().annotations()[kMoveFrom].set(name);
    MK_CO_TRY(co_await run.server.admin.update(kVolumes, given.finish(), "", client::WriteOptions()));
  }
  co_return ok();
}

bool is_requested(const Entry& entry, const RestoreRequest& request) {
  if (entry.snapshot.empty()) return false;
  if (!request.node.empty()) return entry.node == request.node;
  return !entry.claim_object.is_null() && entry.ns == request.ns &&
         (request.claim.empty() || entry.claim == request.claim);
}

// The newest backup that has what is wanted, which a later one lacks if the claim was deleted.
Result<Manifest> choose_backup(const Catalog& catalog, const RestoreRequest& request) {
  MK_ASSIGN(const auto listed, catalog.list());
  for (auto each = listed.rbegin(); each != listed.rend(); ++each) {
    if (!each->fits(request.choice)) continue;
    MK_ASSIGN(Manifest manifest, catalog.load(*each));
    std::erase_if(manifest.entries, [&request](const Entry& entry) { return !is_requested(entry, request); });
    if (!manifest.entries.empty()) return manifest;
  }
  const std::string what = !request.node.empty()   ? "data of node " + request.node
                           : request.claim.empty() ? "a claim of namespace " + request.ns
                                                   : "the claim " + request.ns + "/" + request.claim;
  return Error(Reason::kNotFound,
               fmt::format("no {}backup in {} has {}",
                           request.choice.number == 0 && request.choice.until.empty() ? "" : "such ",
                           catalog.destination().text(), what));
}

// A claim that a restore writes to, and its volume. Either may not exist yet.
struct Target {
  Entry entry;
  api::Key key;
  api::Object claim = {}, volume = {};
};

rt::Task<Result<Target>> examine_target(const Run& run, Entry entry, const RestoreRequest& request) {
  Target out{entry, api::Key(request.to_ns.empty() ? entry.ns : request.to_ns,
                             request.to_claim.empty() ? entry.claim : request.to_claim)};
  const auto refuse = [&out](std::string_view why) {
    return Error(Reason::kConflict, fmt::format("claim {} {}", out.key.str(), why));
  };
  MK_CO_ASSIGN(out.claim, co_await run.find(kClaims, out.key));
  if (!out.claim) co_return out;
  if (out.claim.deleting()) co_return refuse("is being deleted; repeat the command when it is gone");
  if (const std::string bound(corev1::PersistentVolumeClaim(out.claim).spec().volume_name());
      !bound.empty()) {
    MK_CO_ASSIGN(out.volume, co_await run.find(kVolumes, api::Key("", bound)));
  } else if (!out.claim.annotation(kSelectedNode).empty()) {
    co_return refuse("is being provisioned; repeat the command when it is bound");
  }
  if (!out.volume && !out.claim.annotation(kBindCompleted).empty())
    co_return refuse("has lost its PersistentVolume; delete the claim, and repeat the command");
  if (!out.volume) co_return out;
  if (!request.to_ns.empty() || !request.to_claim.empty())
    co_return refuse("exists already; choose another name");
  if (!request.in_place)
    co_return refuse("exists; --in-place replaces its data, and --as or --to-namespace restores beside it");
  if (!refers_to(out.volume, out.claim) || data_node(out.volume).empty())
    co_return refuse("has no local volume; restore it under another name");
  if (!out.volume.annotation(kMoveTo).empty()) co_return refuse("is being moved");
  // The directory on its new node may hold other data.
  if (out.volume.annotation(kRestore) == kRestoreIfMissing && !out.volume.annotation(kMoveFrom).empty())
    co_return refuse("already waits for a restore on another node; see `mk doctor`");
  MK_CO_TRY(check_not_withheld(out.volume, data_node(out.volume)));
  MK_CO_TRY(co_await replaceable_users(run, out.volume, std::string(data_node(out.volume))));
  co_return out;
}

// The claim comes first. If the volume is not created, the next restore finds a claim that waits for it.
rt::Task<Result<api::Object>> create_target(const Run& run, Target target, bool is_in_group) {
  client::Client& admin = run.server.admin;
  MK_CO_ASSIGN(const Machine machine, co_await run.machine(target.entry.node));
  api::Object node = machine.node;
  if (!is_ready_node(node) || (!machine.is_server && !machine.has_saved(target.entry))) {
    MK_CO_ASSIGN(node, co_await default_node(run));
  }
  const std::string name = "pvc-" + new_uid();
  if (!target.claim) {
    api::Draft<corev1::Namespace> space;
    space.metadata().name().set(target.key.ns);
    const auto created =
        co_await admin.create(api::resources::kNamespaces, "", space.finish(), client::WriteOptions());
    if (!created.ok() && !created.error().is(Reason::kAlreadyExists)) co_return created;
    MK_CO_ASSIGN(target.claim,
                 co_await admin.create(kClaims, target.key.ns, restored_claim(target.entry, target.key, name),
                                       client::WriteOptions()));
  } else if (corev1::PersistentVolumeClaim(target.claim).spec().volume_name().empty()) {
    api::Draft<corev1::PersistentVolumeClaim> bound(target.claim);
    bound.spec().volume_name().set(name);
    const api::Object changed = bound.finish();
    MK_CO_ASSIGN(target.claim, co_await admin.update(kClaims, changed, "", client::WriteOptions()));
  }
  MK_CO_ASSIGN(const api::Object placed,
               co_await restored_on(run, restored_volume(target.entry, target.claim), node));
  api::Draft<corev1::PersistentVolume> volume(placed);
  volume.metadata().annotations()[kRestore].set(kRestoreIfMissing);
  volume.metadata().annotations()[kRestoreFrom].set(restore_source(target.entry));
  if (is_in_group) volume.metadata().annotations()[kRequestedIn].set(run.server.files.cluster_id);
  co_return co_await admin.create(kVolumes, "", volume.finish(), client::WriteOptions());
}

// Only the deletion of a Node shows that its machine is gone. Until then, it may return with newer data.
// A machine that was installed again joins soon after that deletion, and its data then waits for it.
rt::Task<Result<bool>> is_gone(const Run& run, std::string node, std::set<std::string>& gone) {
  rt::Clock& clock = *run.server.process.clock;
  for (const auto until = clock.mono() + kRegistrationPatience;;
       co_await clock.sleep_for(std::chrono::seconds(1))) {
    MK_CO_ASSIGN(const api::Object own, co_await run.find(api::resources::kNodes, api::Key("", node)));
    if (own) co_return false;
    if (gone.contains(node) || clock.mono() > until) break;
  }
  gone.insert(node);
  co_return true;
}

// A mirrored volume is created again only if neither copy is left. A node that returns keeps its former copy.
rt::Task<Result<std::string>> node_for_mirror(const Run& run, api::Object volume, api::mirror::Record record,
                                              std::set<std::string>& gone) {
  using api::mirror::Disk;
  for (const api::mirror::Copy& copy : record.copies) {
    const bool is_empty = !copy.is_current() && (copy.key.empty() || copy.report.disk == Disk::kInconsistent);
    if (is_empty || copy.report.disk == Disk::kMissing) continue;
    MK_CO_ASSIGN(const bool is_lost, co_await is_gone(run, copy.node, gone));
    if (!is_lost) co_return std::string(data_node(volume));
  }
  MK_CO_ASSIGN(const api::Object node, co_await default_node(run));
  MK_CO_ASSIGN(const api::Object placed, placed_on(volume, node));
  MK_CO_TRY(co_await run.server.admin.update(kVolumes, placed, "", client::WriteOptions()));
  co_return std::string(node.name());
}

// If the volume changes during the wait for its node, the update fails, and the next attempt decides again.
rt::Task<Result<std::string>> node_for(const Run& run, Entry entry, std::set<std::string>& gone) {
  api::Object volume;
  if (!entry.volume.empty()) {
    MK_CO_ASSIGN(volume, co_await run.server.admin.get(kVolumes, api::Key("", entry.volume)));
    if (const auto record = api::mirror::record_of(volume))
      co_return co_await node_for_mirror(run, volume, *record, gone);
  }
  MK_CO_ASSIGN(const bool is_lost, co_await is_gone(run, entry.node, gone));
  if (!is_lost) co_return entry.node;
  MK_CO_ASSIGN(const api::Object node, co_await default_node(run));
  if (volume) {
    MK_CO_ASSIGN(const api::Object placed, co_await restored_on(run, volume, node));
    MK_CO_ASSIGN(const auto others, co_await run.list(kVolumes));
    const api::Object apart = without_overlap(placed, others);
    api::Draft<corev1::PersistentVolume> moved(apart);
    moved.metadata().annotations()[kMoveFrom].set(
        entry.node);  // a machine of that name then mounts no substitute
    MK_CO_TRY(co_await run.server.admin.update(kVolumes, moved.finish(), "", client::WriteOptions()));
    (void)co_await stop_users(run, volume, entry.node, {});  // a pod that stays says why it cannot start
  }
  co_return std::string(node.name());
}

// Sets `skipped` if nothing was downloaded.
rt::Task<Result<void>> restore_entry(const Run& run, Destination destination, Entry& entry, RestoreStep step,
                                     std::set<std::string>& gone) {
  if (!entry.error.empty()) co_return Error(Reason::kInvalid, entry.error);
  run.show(entry.subject());
  MK_CO_ASSIGN(std::string node, co_await node_for(run, entry, gone));
  MK_CO_ASSIGN(const Machine machine, co_await run.machine(node));
  const bool is_foreign_image = entry.volume.empty() && (node != entry.node || !machine.has_saved(entry));
  if (is_foreign_image && node == entry.node && !machine.is_server)
    co_return Error(Reason::kForbidden,
                    fmt::format("the images belong to an earlier machine named {0}; if the present one is "
                                "its successor, run `mk backup restore --node {0}`",
                                node));
  if (is_foreign_image && !entry.is_from_server) {
    Log("node").warn("the images of a node are not restored", "node", entry.node, "why", kImagesStayOnNode);
    co_return set_pending_images(run, Entry{.node = entry.node});
  }
  const auto action =
      step == RestoreStep::kExchange ? restic::NodeJob::Action::kRestore : restic::NodeJob::Action::kDownload;
  for (int attempt = 0; attempt < kStopAttempts; ++attempt) {
    restic::Outcome outcome{entry.volume};
    if (!entry.snapshot.empty()) outcome = (co_await run.on_node(node, action, {entry}, destination)).front();
    if (entry.volume.empty() && outcome.error.empty())
      co_return set_pending_images(run, Entry{.node = entry.node});
    if (entry.volume.empty()) co_return Error(Reason::kServiceUnavailable, outcome.error);
    MK_CO_ASSIGN(const api::Object volume,
                 co_await run.server.admin.get(kVolumes, api::Key("", entry.volume)));
    // The node of a mirrored volume has now reported whether it has its copy, or a pod has taken the other
    // one.
    if (!outcome.error.empty() && api::mirror::record_of(volume) &&
        (attempt == 0 || data_node(volume) != node)) {
      MK_CO_ASSIGN(node, co_await node_for(run, entry, gone));
      continue;
    }
    if (!outcome.error.empty()) co_return Error(Reason::kServiceUnavailable, outcome.error);
    if (step == RestoreStep::kDownload || (step == RestoreStep::kStopPods && outcome.users.empty()))
      co_return ok();
    if (outcome.users.empty()) {
      if (entry.snapshot.empty())
        entry.skipped = "it has no backup, and starts empty unless node " + node + " has files at its path";
      else if (outcome.snapshot.empty())
        entry.skipped =
            "node " + node +
            " already has files for it, which stay; a restore of the claim with --in-place replaces them";
      std::map<std::string_view, std::string> marks{{kRestore, ""}, {kRestoreFrom, ""}, {kRequestedIn, ""}};
      if (entry.snapshot.empty() && !volume.label(kLocalPathNode).empty())
        marks[kLocalPathData] = kDataStartEmpty;
      MK_CO_TRY(co_await run.annotate(volume, std::move(marks)));
      co_return ok();
    }
    MK_CO_TRY(co_await stop_users(run, volume, node, outcome.users));
    co_await run.server.process.clock->sleep_for(std::chrono::seconds(1));
  }
  co_return Error(Reason::kTimeout, "its pods have not ended in ten minutes");
}

// Takes all entries through each step before the next, and gives an error to those that are not finished.
rt::Task<Result<void>> restore_together(const Run& run, Destination destination, std::vector<Entry*> group,
                                        std::set<std::string>& gone) {
  for (const RestoreStep step : {RestoreStep::kDownload, RestoreStep::kStopPods, RestoreStep::kExchange}) {
    const bool is_last = step == RestoreStep::kExchange;
    if (group.size() == 1 && !is_last) continue;
    if (group.size() > 1) MK_CO_TRY(co_await spread_cancellations(run));
    for (std::size_t i = 0; i < group.size(); ++i) {
      const auto done = co_await restore_entry(run, destination, *group[i], step, gone);
      if (done.ok()) continue;
      for (std::size_t other = is_last ? i : 0; other < group.size(); ++other)
        group[other]->error =
            other == i ? done.error().message() : "it waits for the restore of " + group[i]->subject();
      co_return ok();
    }
  }
  co_return ok();
}

}  // namespace

std::string restore_source(const Entry& entry) {
  return api::to_json(Entry{.repository = entry.repository,
                            .snapshot = entry.snapshot,
                            .time = entry.time,
                            .is_sparse = entry.is_sparse}
                          .to_json());
}

Result<Entry> marked_entry(const api::Object& volume) {
  MK_ASSIGN(const api::Json json, api::parse_json(volume.annotation(kRestoreFrom)));
  MK_ASSIGN(const Entry source, Entry::from_json(json));
  Entry out = entry_of(volume);
  out.repository = source.repository;
  out.snapshot = source.snapshot;
  out.time = source.time;
  out.is_sparse = source.is_sparse;
  return out;
}

rt::Task<Result<std::vector<Entry>>> mark_missing(const Run& run, Manifest manifest, std::string node) {
  std::vector<Entry> out;
  std::map<std::string, Entry, std::less<>> by_uid;
  for (Entry& entry : manifest.entries) {
    if (entry.snapshot.empty()) continue;
    if (entry.volume.empty()) {
      if (entry.node == manifest.server && entry.error.empty()) entry.is_from_server = true;
      MK_CO_ASSIGN(Entry images, co_await mark_images(run, entry, !node.empty()));
      out.push_back(std::move(images));
    } else {
      by_uid.emplace(entry.uid, entry);
    }
  }
  MK_CO_ASSIGN(const auto volumes, co_await run.list(kVolumes));
  for (const api::Object& volume : volumes) {
    const auto saved = by_uid.find(volume.uid());
    // A volume that has opted out, or that had no data yet, gets an empty directory.
    const bool is_excluded = std::ranges::count(manifest.excluded, volume.uid()) > 0;
    const bool starts_empty = volume.label(kLocalPathNode).empty()
                                  ? is_excluded && api::mirror::record_of(volume)
                                  : is_excluded || volume.annotation(kLocalPathData).empty();
    const bool is_of_node =
        node.empty() || data_node(volume) == node ||
        (volume.annotation(kMoveFrom) == node && volume.annotation(kRestore) == kRestoreIfMissing);
    if ((saved == by_uid.end() && !starts_empty) || !is_of_node) continue;
    const Entry entry = saved == by_uid.end() ? entry_of(volume) : saved->second;
    std::map<std::string_view, std::string> marks{{kRestore, std::string(kRestoreIfMissing)},
                                                  {kLastBackup, entry.time},
                                                  {kRestoreFrom, restore_source(entry)}};
    // The kubelet would take the mark of an earlier restore for a change of the node in this one.
    if (volume.annotation(kRestore).empty() && volume.annotation(kMoveTo).empty()) marks[kMoveFrom] = "";
    MK_CO_TRY(co_await run.annotate(volume, std::move(marks)));
    out.push_back(entry);
  }
  co_return out;
}

rt::Task<Result<std::vector<Entry>>> mark_for_restore(const Run& run, Catalog catalog,
                                                      RestoreRequest request) {
  MK_CO_ASSIGN(const Manifest manifest,
               co_await run.blocking([catalog, request] { return choose_backup(catalog, request); }));
  MK_CO_TRY(co_await spread_cancellations(run));  // an earlier cancellation must not end this restore
  if (!request.node.empty()) {
    MK_CO_ASSIGN(auto marked, co_await mark_missing(run, manifest, request.node));
    MK_CO_TRY(co_await hand_over_volumes(run, request.node));
    co_return marked;
  }
  std::vector<Target> targets;
  for (const Entry& entry : manifest.entries) {
    MK_CO_ASSIGN(Target target, co_await examine_target(run, entry, request));
    targets.push_back(std::move(target));
  }
  // Until the last volume has its mark, the request looks cancelled, so an interruption replaces no data.
  const auto is_new = [](const Target& each) { return !each.volume; };
  const bool replaces = !std::ranges::stable_partition(targets, is_new).empty();
  for (const Target& target : targets)
    if (target.volume && target.volume.annotation(kRestore).empty())
      MK_CO_TRY(co_await run.annotate(target.volume, {{kRequestedIn, run.server.files.cluster_id},
                                                      {kRestoreFrom, restore_source(target.entry)}}));
  std::vector<Entry> out;
  for (Target& target : targets) {
    MK_CO_ASSIGN(const api::Object volume,
                 target.volume
                     ? co_await run.annotate(target.volume, {{kRestore, std::string(kRestoreReplace)},
                                                             {kRequestedIn, run.server.files.cluster_id},
                                                             {kRestoreFrom, restore_source(target.entry)}})
                     : co_await create_target(run, target, replaces));
    MK_CO_ASSIGN(Entry entry, marked_entry(volume));
    entry.inconsistency = target.entry.inconsistency;
    out.push_back(std::move(entry));
  }
  co_return out;
}

rt::Task<Result<void>> withdraw_outdated_marks(const Run& run) {
  MK_CO_ASSIGN(const auto volumes, co_await run.list(kVolumes));
  for (const api::Object& volume : volumes) {
    if (const auto cluster = volume.annotation(kRequestedIn);
        cluster.empty() || cluster == run.server.files.cluster_id)
      continue;
    std::map<std::string_view, std::string> marks{{kRequestedIn, ""}, {kMoveFrom, ""}, {kMoveTo, ""}};
    if (volume.annotation(kRestore) == kRestoreReplace) marks[kRestore] = kRestoreIfMissing;
    if (volume.annotation(kRestore) == kRestoreMove) marks.insert({{kRestore, ""}, {kRestoreFrom, ""}});
    MK_CO_TRY(co_await run.annotate(volume, std::move(marks)));
  }
  co_return ok();
}

rt::Task<Result<void>> spread_cancellations(const Run& run) {
  MK_CO_ASSIGN(const auto volumes, co_await run.list(kVolumes));
  std::set<std::string> cancelled;
  for (const api::Object& volume : volumes)
    if (volume.annotation(kRestore).empty()) cancelled.insert(restore_group(volume));
  cancelled.erase("");
  // The volumes that show the cancellation come last, so that it continues after an interruption.
  const std::map<std::string_view, std::string> cleared{
      {kRestore, ""}, {kRestoreFrom, ""}, {kRequestedIn, ""}};
  for (const std::string_view mode : {kRestoreReplace, std::string_view()})
    for (const api::Object& volume : volumes)
      if (volume.annotation(kRestore) == mode && cancelled.contains(restore_group(volume)))
        MK_CO_TRY(co_await run.annotate(volume, cleared));
  co_return ok();
}

rt::Task<Result<std::vector<Entry>>> pending_restores(const Run& run) {
  std::vector<Entry> out = read_pending_images(run);  // first, so that pods find their images
  MK_CO_ASSIGN(const auto volumes, co_await run.list(kVolumes));
  for (const api::Object& volume : volumes) {
    if (volume.annotation(kRestore).empty() || volume.annotation(kRestore) == kRestoreMove) continue;
    const auto entry = marked_entry(volume);
    out.push_back(entry.value_or(entry_of(volume)));
    if (!entry.ok())
      out.back().error = fmt::format("its annotation {} is missing or malformed", kRestoreFrom);
  }
  co_return out;
}

rt::Task<Result<std::vector<Entry>>> continue_restores(const Run& run, Catalog catalog,
                                                       std::set<std::string> gone) {
  MK_CO_ASSIGN(auto pending, co_await pending_restores(run));
  MK_CO_ASSIGN(const auto volumes, co_await run.list(kVolumes));
  std::map<std::string, std::string> group_of;
  for (const api::Object& volume : volumes) group_of.emplace(volume.name(), restore_group(volume));
  // A volume that was cancelled just before the lists is not among them, so the rest of its group must fail.
  MK_CO_TRY(co_await spread_cancellations(run));
  std::map<std::string, std::vector<Entry*>> groups;
  for (Entry& entry : pending) {
    if (const std::string group = group_of[entry.volume]; !group.empty()) {
      groups[group].push_back(&entry);
      continue;
    }
    const auto restored =
        co_await restore_entry(run, catalog.destination(), entry, RestoreStep::kExchange, gone);
    entry.error = restored.ok() ? "" : restored.error().message();
  }
  for (const auto& [ns, group] : groups)
    MK_CO_TRY(co_await restore_together(run, catalog.destination(), group, gone));
  std::erase_if(pending, [](const Entry& each) { return each.error.empty() && each.skipped.empty(); });
  co_return pending;
}

}  // namespace mk::backup
