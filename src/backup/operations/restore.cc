#include "operations/restore.h"

#include <fmt/core.h>

#include <algorithm>
#include <boost/json/array.hpp>

#include "contents/selection.h"
#include "destination/ledger.h"
#include "mk/api/mirror.h"
#include "mk/api/resource.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "operations/mixed_times.h"
#include "operations/operation_steps.h"
#include "operations/operations.h"
#include "operations/placement.h"
#include "operations/planning.h"
#include "operations/trash_search.h"

namespace mk::backup {
namespace {

using namespace api::volume;
namespace corev1 = api::corev1;
using volumes::DataCopy;

// Nodes can write their own annotations, so the images that they get are not recorded there.
std::string pending_images_path(const Run& run) {
  return run.server.options.paths().backup() + "/pending-images.json";
}

// Replaces the record of a node's images, or removes it if the entry has no snapshot or is skipped.
Result<void> set_pending_images(const Run& run, Entry images) {
  api::JsonArray out;
  for (const Entry& each : read_pending_images(run))
    if (each.node != images.node) out.push_back(each.to_json());
  images.error.clear();  // it is that of a later backup
  if (!images.snapshot.empty() && images.skipped.empty()) out.push_back(images.to_json());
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
  if (!images.is_from_server && (!machine.node || (machine.is_server && !machine.has_saved(images))))
    images.skipped = kImagesStayOnNode;
  if (is_named || machine.has_saved(images)) images.machine = machine.id;
  images.is_given_up = is_named ? !machine.node : images.node == run.predecessor;
  MK_CO_TRY(set_pending_images(run, images));
  co_return images;
}

// Gives a node's present machine the volumes of its predecessor, at paths that its own settings allow. A
// volume that has data at another path stays withheld, because a new path would hide that data.
rt::Task<Result<void>> hand_over_volumes(const Run& run, std::string name) {
  MK_CO_ASSIGN(const api::Object node, co_await run.find_node(name));
  MK_CO_ASSIGN(const auto volumes, co_await run.list(kVolumes));
  for (const api::Object& volume : volumes) {
    if (!node || !is_withheld(volume, name)) continue;
    api::Object placed = volume;
    if (volume.label(kLocalPathNode) == name) {
      MK_CO_ASSIGN(placed, co_await restored_on(run, volume, node));
    }
    // The API lets only a restore change the path.
    Hold hold = hold_of(volume);
    const bool is_restored = hold.mode == HoldMode::kIfMissing && !hold.uid.empty();
    const bool may_move = is_restored && volume.annotation(kLocalPathData) != kDataPresent;
    const std::string path = volumes::directory_of(placed);
    if (!may_move && path != volumes::directory_of(volume)) continue;
    if (!may_move) placed = volume;
    // A path without the volume's name may hold other data on the successor, as on any other node.
    if (is_restored && volume.label(kLocalPathNode) == name &&
        path.find(volume.name()) == std::string::npos) {
      hold.is_on_new_machine = true;
      placed = with_hold(placed, hold);
    }
    api::Draft<corev1::PersistentVolume> given(placed);
    given.metadata().annotations()[withheld_key(name)].erase();
    MK_CO_TRY(co_await run.update(kVolumes, given.finish()));
  }
  co_return ok();
}

bool is_of_node(const api::Object& volume, const std::string& node) {
  const Hold hold = hold_of(volume);
  return node.empty() || data_node(volume) == node || (hold.from == node && hold.is_on_new_machine);
}

void take_data(Entry& entry, const Entry& from) {
  std::tie(entry.repository, entry.snapshot, entry.time, entry.inconsistency, entry.bytes, entry.is_sparse) =
      std::tie(from.repository, from.snapshot, from.time, from.inconsistency, from.bytes, from.is_sparse);
}

std::string newest_time(const Manifest& manifest) {
  std::string out;
  for (const Entry& entry : manifest.entries) out = std::max(out, entry.time);
  return out;
}

// The newest backup that has what is wanted. For deleted claims, that is the backup that has saved their last
// copies, if it still exists, because it has the other objects of that time.
Result<ChosenBackup> newest_with(const AllBackups& all, const volumes::OperationSpec& request,
                                 const std::set<std::string>& held) {
  std::optional<ChosenBackup> found;
  std::vector<std::string> notes = all.notes_for_restore();
  std::vector<Entry> missing;  // in the newest backup that knows of any
  for (const Located& each : all.backups) {
    // A later backup may have the last copy of a claim that was deleted by then.
    const bool fits = each.backup.fits({request.number, request.until});
    if (!fits && (request.number != 0 || request.claim.empty())) continue;
    auto manifest = request.number == 0 ? load_freshest(all, each) : each.catalog.load(each.backup);
    if (manifest.ok() && !fits) {
      manifest->entries.clear();
      manifest->omitted.clear();
      std::erase_if(manifest->deleted, [&request](const Entry& entry) { return entry.time > request.until; });
    }
    if (!manifest.ok()) {
      notes.push_back(
          fmt::format("backup {} could not be read: {}", each.backup.number, manifest.error().message()));
      continue;
    }
    ChosenBackup part = requested_part(std::move(*manifest), request, held);
    if (missing.empty()) missing = part.missing;
    const auto is_held = [&held](const std::string& uid) { return held.contains(uid); };
    if (part.manifest.entries.empty() && std::ranges::none_of(part.manifest.excluded, is_held)) continue;
    const std::string best = found ? newest_time(found->manifest) : "", time = newest_time(part.manifest);
    if (!found || time > best || (time == best && !part.has_only_deleted)) found = part;
    if (!part.has_only_deleted) break;
  }
  if (found) {
    for (const Entry& entry : missing)
      if (std::ranges::count(found->manifest.entries, entry.claim, &Entry::claim) +
              std::ranges::count(found->missing, entry.claim, &Entry::claim) ==
          0)
        found->missing.push_back(entry);
    found->notes.insert(found->notes.begin(), notes.begin(), notes.end());
    return std::move(*found);
  }
  if (!missing.empty()) notes.push_back(missing.front().error);
  const std::string what = !request.node.empty()   ? "data of node " + request.node
                           : request.claim.empty() ? "a claim of namespace " + request.ns
                                                   : "the claim " + request.ns + "/" + request.claim;
  return Error(Reason::kNotFound, fmt::format("no {}backup has {}{}{}",
                                              request.number == 0 && request.until.empty() ? "" : "such ",
                                              what, notes.empty() ? "" : "; ", join(notes, "; ")));
}

// The same, but a request for a backup that lacks all of its volumes fails with the newest one that has any.
Result<ChosenBackup> selected_with(const AllBackups& all, volumes::OperationSpec request,
                                   const std::set<std::string>& held) {
  const auto has_volume = [](const Result<ChosenBackup>& found) {
    return found.ok() && std::ranges::any_of(found->manifest.entries,
                                             [](const Entry& each) { return !each.volume.empty(); });
  };
  auto out = newest_with(all, request, held);
  if (has_volume(out) || (request.number == 0 && request.until.empty())) return out;
  request.number = 0;
  request.until.clear();
  const auto newest = newest_with(all, request, held);
  if (!has_volume(newest)) return out;
  return Error(Reason::kNotFound, fmt::format("{}; backup {} of {} is the newest that does",
                                              out.ok() ? "no such backup has a volume of node " + request.node
                                                       : out.error().message(),
                                              newest->manifest.number, newest->manifest.time));
}

DataCopy saved_copy(const Entry& entry, std::int64_t number, const std::vector<DestinationRecord>& records) {
  const auto flaw = !entry.inconsistency.empty()                   ? DataCopy::Flaw::kInconsistent
                    : damage_in(records, number, entry) != nullptr ? DataCopy::Flaw::kDamaged
                                                                   : DataCopy::Flaw::kNone;
  return {DataCopy::Place::kBackup,
          DataCopy::Wish::kAsked,
          flaw,
          fmt::format("backup {}", number),
          entry.time,
          fmt::format("--number {}", number)};
}

// A deleted claim's data is not in the trash if its volume was retained, or if its node was not Ready.
std::vector<std::string> copies_outside_trash(const Entry& entry, const std::vector<api::Object>& all,
                                              const std::vector<api::Object>& nodes) {
  const auto own = std::ranges::find(all, entry.uid, &api::Object::uid);
  TrashSearch found;
  const api::Object saved(entry.volume_object.is_object() ? entry.volume_object : api::JsonObject());
  if (const auto path = saved.annotation(api::places::kAdopted); own == all.end() && !path.empty())
    found.doubts.push_back(
        fmt::format("the backup of {} is of {}, and its directory {} on node {} may have newer data",
                    entry.subject(), entry.time, path, entry.node));
  if (own == all.end())
    for (const api::Object& node : nodes)
      look_at_leftovers(node, {volumes::OperationType::kRestore, entry.ns, entry.claim}, {}, {}, found);
  else if (corev1::PersistentVolume(*own).status().phase() == corev1::PersistentVolumePhase::kReleased)
    found.doubts.push_back(fmt::format(
        "the backup of {} is of {}, and the PersistentVolume {} retains its data, which may be newer",
        entry.subject(), entry.time, own->name()));
  return found.doubts;
}

rt::Task<Result<void>> restore_images(const Run& run, Entry images) {
  MK_CO_ASSIGN(const Catalog catalog, co_await open_catalog_with(run, images));
  run.show(images.subject());
  MK_CO_ASSIGN(api::Object target, co_await run.find_node(images.node));
  if (!target && !images.is_given_up)
    co_return Error(Reason::kNotFound,
                    "its Node is deleted. Let that machine join again, or give it up with " +
                        volumes::restore_command("--node " + images.node, images.time));
  if (!target) {
    MK_CO_ASSIGN(target, co_await default_node(run));
  }
  const std::string node(target.name());
  MK_CO_ASSIGN(const Machine machine, co_await run.machine(node));
  const bool is_foreign = node != images.node || !machine.has_saved(images);
  if (is_foreign && node == images.node && !machine.is_server)
    co_return restic::with_cause(
        ErrorCause::kOtherMachine,
        Error(Reason::kForbidden,
              fmt::format("the images belong to an earlier machine named {0}; if the present one is "
                          "its successor, run `mk backup restore --node {0}`",
                          node)));
  if (is_foreign && !images.is_from_server) {
    Log("node").warn("the images of a node are not restored", "node", images.node, "why", kImagesStayOnNode);
  } else {
    images.machine = machine.id;
    const auto outcomes =
        co_await run.on_node(node, {restic::NodeJob::Action::kRestore}, {images}, catalog.destination());
    if (!outcomes.front().error.empty()) co_return Error(Reason::kServiceUnavailable, outcomes.front().error);
  }
  co_return set_pending_images(run, Entry{.node = images.node});
}

// When it returns, the volume's pods are held.
rt::Task<Result<void>> mark_volume(const Run& run, api::Object volume, Entry saved, bool is_foreign,
                                   Missing& out) {
  const Entry present = entry_of(volume);
  volumes::Item item = item_of(saved, HoldMode::kIfMissing);
  std::tie(item.ns, item.claim, item.node) = std::tie(present.ns, present.claim, present.node);
  item.may_find_foreign = is_foreign && !api::mirror::record_of(volume);
  const volumes::OperationSpec spec{volumes::OperationType::kRestore, item.ns, item.claim, item.node};
  if (const auto free = co_await check_free(run, spec, volume); !free.ok()) {
    out.entries.emplace_back(present).error = free.error().message();
    co_return free.error().is(Reason::kConflict) ? ok() : free;
  }
  MK_CO_TRY(co_await run.annotate(volume, {{kLastBackup, saved.time}, {kOfferedBackup, saved.time}}));
  MK_CO_ASSIGN(Operation operation, co_await create_operation(run, spec, first_status(run, {{item}})));
  MK_CO_ASSIGN(operation, co_await drive(run, operation, Reach::kApi));
  out.operations.push_back(std::move(operation));
  // The containers of the other cluster have outlived its server.
  if (item.may_find_foreign) (void)co_await stop_users(run, volume, item.node, {});
  co_return ok();
}

}  // namespace

// If the backup has only deleted claims, those are the ones that were deleted last.
ChosenBackup requested_part(Manifest manifest, const volumes::OperationSpec& request,
                            const std::set<std::string>& held) {
  const auto is_other = [&](const Entry& entry) {
    if (!request.node.empty()) return entry.node != request.node && !held.contains(entry.uid);
    return entry.claim_object.is_null() || entry.ns != request.ns ||
           (!request.claim.empty() && entry.claim != request.claim);
  };
  // A retained volume is still saved after its claim's deletion, so its own entry has the newer data.
  for (Entry& gone : manifest.deleted)
    for (const Entry& kept : manifest.entries)
      if (kept.uid == gone.uid && kept.owner() == gone.owner() && !kept.snapshot.empty())
        take_data(gone, kept);
  for (auto* list : {&manifest.entries, &manifest.deleted}) std::erase_if(*list, is_other);
  ChosenBackup out{std::move(manifest)};
  std::vector<Entry>&entries = out.manifest.entries, deleted = std::exchange(out.manifest.deleted, {});
  for (const Entry& entry : entries)
    if (entry.snapshot.empty() && !entry.volume.empty())
      out.missing.emplace_back(entry).error =
          fmt::format("backup {} lacks it: {}", out.manifest.number, entry.error);
  std::erase_if(entries, [](const Entry& entry) { return entry.snapshot.empty(); });
  for (const UnsavedPlace& each : out.manifest.unsaved)
    if (request.node.empty() ? each.ns == request.ns && (request.claim.empty() || each.claim == request.claim)
                             : each.node == request.node)
      out.notes.push_back(
          fmt::format("{}: backup {} lacks {}", each.subject, out.manifest.number, each.reason));
  if (!request.node.empty()) return out;
  for (const Omission& each : out.manifest.omitted) {
    if (each.ns != request.ns || (!request.claim.empty() && each.claim != request.claim)) continue;
    const std::string why = fmt::format("backup {} lacks it: {}", out.manifest.number, each.reason);
    if (each.kind == Omission::Kind::kNotIncluded || !request.claim.empty())
      out.missing.push_back({.volume = each.volume, .ns = each.ns, .claim = each.claim, .error = why});
    else
      out.notes.push_back(each.subject() + " is skipped, because " + why);
  }
  std::ranges::stable_sort(deleted, {}, &Entry::deleted_seconds);
  out.has_only_deleted = entries.empty();
  std::set<std::string> claims;
  for (const auto* list : {&entries, &out.missing})
    for (const Entry& entry : *list) claims.insert(entry.claim);
  for (const Entry& entry : deleted) {
    const bool is_name_free = claims.insert(entry.claim).second;
    if (is_name_free && out.has_only_deleted && entry.deleted_seconds == deleted.front().deleted_seconds)
      entries.push_back(entry);
    else
      out.notes.push_back(fmt::format(
          "{0} claim {1}/{2} is skipped; `mk backup restore --claim {1}/{2} --at {3}{4}` restores it",
          is_name_free ? "the deleted" : "an earlier", entry.ns, entry.claim, entry.time,
          is_name_free ? "" : " --as " + entry.claim + "-earlier"));
  }
  return out;
}

rt::Task<Result<ChosenBackup>> choose_saved(const Run& run, volumes::OperationSpec spec) {
  MK_CO_ASSIGN(const AllBackups all, co_await find_backups(run, spec.number));
  MK_CO_ASSIGN(const auto records, co_await read_records(run, true));
  std::set<std::string> held, intact;
  if (!spec.node.empty()) {
    MK_CO_ASSIGN(const api::Object node, co_await run.find_node(spec.node));
    MK_CO_ASSIGN(const auto volumes, co_await run.list(kVolumes));
    for (const api::Object& volume : volumes) {
      if (is_of_node(volume, spec.node)) held.emplace(volume.uid());
      if (node && volume.annotation(kLocalPathData) == kDataPresent) intact.emplace(volume.uid());
    }
  }
  co_return co_await run.blocking([all, records, spec, held, intact]() -> Result<ChosenBackup> {
    MK_ASSIGN(ChosenBackup out, selected_with(all, spec, held));
    out.intact = intact;
    for (const DestinationRecord& record : records)
      if (spec.number == 0 && record.has_lost_backups()) out.notes.push_back(describe_lost(record));
    for (const Entry& entry : out.manifest.entries)
      if (!entry.error.empty() && !entry.volume.empty())
        out.notes.push_back(fmt::format("backup {} could not save {}, and has its data of {}",
                                        out.manifest.number, entry.subject(), entry.time));
    note_damage(out, records);
    // A partial restore asks for what is left of a damaged copy.
    if (spec.number == 0)
      prefer_sound(out, backups_before(all, out.manifest),
                   spec.is_partial ? std::vector<DestinationRecord>() : records);
    return out;
  });
}

rt::Task<Result<ChosenBackup>> choose_backup(const Run& run, volumes::OperationSpec spec) {
  MK_CO_ASSIGN(ChosenBackup out, co_await choose_saved(run, spec));
  if (!spec.node.empty() && !spec.skips_checks) MK_CO_TRY(check_determined(out));
  MK_CO_ASSIGN(const auto present, co_await run.list(kVolumes));
  MK_CO_ASSIGN(const auto nodes, co_await run.list(api::resources::kNodes));
  for (const Entry& entry : out.manifest.entries) {
    if (entry.claim.empty() || !(spec.to_ns + spec.to_claim).empty()) continue;
    std::ranges::move(copies_outside_trash(entry, present, nodes), std::back_inserter(out.notes));
    const volumes::OperationSpec asked{volumes::OperationType::kRestore, entry.ns, entry.claim};
    const auto trash = co_await search_trash(run, asked);
    if (!trash.ok()) continue;
    const DataCopy trashed = volumes::trashed_copy(trash->chosen.front(), DataCopy::Wish::kOther);
    const std::string newer =
        volumes::choose_copy({saved_copy(entry, out.manifest.number, {}), trashed}).shown;
    if (!newer.empty())
      out.notes.push_back(
          fmt::format("the backup of {} is of {}, and there is also {}", entry.subject(), entry.time, newer));
  }
  co_return out;
}

// A destination that began as a copy of another one may have the same backup intact.
const Damage* damage_in(const std::vector<DestinationRecord>& records, std::int64_t number,
                        const Entry& entry) {
  const Damage* out = nullptr;
  for (const DestinationRecord& record : records) {
    if (std::ranges::count(record.backups, number, &KnownBackup::number) == 0) continue;
    out = record.damage_of(entry.repository);
    if (out == nullptr) break;
  }
  return out;
}

void note_damage(ChosenBackup& out, const std::vector<DestinationRecord>& records) {
  for (const Entry& entry : out.manifest.entries)
    if (const Damage* damage = damage_in(records, out.manifest.number, entry))
      out.notes.push_back(fmt::format("{} may not be restorable from backup {}, because {}", entry.subject(),
                                      out.manifest.number, describe_damage(*damage)));
}

rt::Task<std::vector<std::string>> note_newer_backups(const Run& run, std::vector<volumes::Trashed> trashed) {
  constexpr auto kPatience = std::chrono::seconds(30);
  std::vector<std::string> out;
  if (run.server.options.backup_destinations.empty()) co_return out;
  const auto all = (co_await rt::with_timeout(*run.server.process.clock, kPatience, find_backups(run)))
                       .value_or(Error(Reason::kTimeout, "a destination does not answer"));
  // The newest backup has the last copy of each claim, also of a deleted one.
  const auto newest = co_await run.blocking([all]() -> Result<Manifest> {
    MK_TRY(all);
    return all->backups.empty() ? Result<Manifest>(Manifest()) : load_freshest(*all, all->backups.front());
  });
  if (!newest.ok()) co_return std::vector{"the backups may have newer data: " + newest.error().message()};
  out = all->notes;
  for (const volumes::Trashed& each : trashed) {
    std::vector copies{volumes::trashed_copy(each, DataCopy::Wish::kAsked)};
    for (const Entry* entry : newest->copies())
      if (!entry->claim.empty() && entry->ns == each.entry.ns && entry->claim == each.entry.claim)
        copies.push_back({.place = DataCopy::Place::kBackup,
                          .wish = DataCopy::Wish::kOther,
                          .origin = "a backup",
                          .time = entry->time,
                          .remedy = volumes::restore_command(
                              "--claim " + entry->ns + "/" + entry->claim + " --in-place", entry->time)});
    if (const std::string newer = volumes::choose_copy(copies).shown; !newer.empty())
      out.push_back(fmt::format("the entry of claim {}/{} is of {}, and there is also {}", each.entry.ns,
                                each.entry.claim, each.entry.time, newer));
  }
  co_return out;
}

std::vector<EarlierBackup> backups_before(const AllBackups& all, const Manifest& manifest) {
  std::vector<EarlierBackup> out;
  for (const Located& each : all.before(manifest))
    out.push_back({each.backup.number,
                   [&each] { return each.catalog.load(each.backup).value_or(Manifest()).summary(); }});
  return out;
}

void prefer_sound(ChosenBackup& out, const std::vector<EarlierBackup>& earlier,
                  const std::vector<DestinationRecord>& records) {
  std::map<const EarlierBackup*, Manifest> loaded;
  std::map<std::string, const Entry*> neighbours;  // One job saves the claims that a namespace has on a node.
  for (Entry& entry : out.manifest.entries) {
    if (entry.uid.empty() || entry.snapshot.empty()) continue;
    std::vector saved{entry};
    std::vector copies{saved_copy(entry, out.manifest.number, records)};
    for (const EarlierBackup& each : earlier) {
      const DataCopy::Flaw least = copies.back().flaw;
      if (least <= saved_copy({.repository = entry.repository}, each.number, records).flaw) continue;
      if (!loaded.contains(&each)) loaded[&each] = each.load();
      for (const Entry& other : loaded[&each].entries)
        if (other.owner() == entry.owner() && !other.snapshot.empty() &&
            saved_copy(other, each.number, records).flaw < least)
          copies.push_back(saved_copy(saved.emplace_back(other), each.number, records));
    }
    const volumes::CopyChoice choice = volumes::choose_copy(copies);
    take_data(entry, saved[choice.best]);
    const bool is_restored = !out.intact.contains(entry.uid);
    if (choice.is_open && is_restored)
      out.doubts.push_back(entry.subject() + ": " + choice.shown);
    else if (!choice.shown.empty() && !choice.is_open)
      out.notes.push_back(fmt::format("{} gets its data of {}, and there is also {}", entry.subject(),
                                      entry.time, choice.shown));
    if (!is_restored || entry.is_external || entry.ns.empty()) continue;
    const Entry& first = *neighbours.try_emplace(entry.ns + "/" + entry.node, &entry).first->second;
    if (first.time != entry.time)
      out.doubts.push_back(
          fmt::format("{} would get data of {}, and {} of {}, although a pod may use both; --number takes "
                      "one backup as it is",
                      first.subject(), first.time, entry.subject(), entry.time));
  }
}

Result<void> check_determined(const ChosenBackup& chosen) {
  return chosen.doubts.empty()
             ? ok()
             : Error(Reason::kConflict, join(chosen.doubts, "; and ") + ". Nothing was changed");
}

std::vector<std::string> show_found_files(const Manifest& manifest, const std::string& node,
                                          const std::string& last_cluster) {
  std::vector<std::string> out;
  const bool is_own = last_cluster == manifest.cluster;
  for (Entry entry : manifest.entries) {
    if (entry.volume.empty() || entry.snapshot.empty() || entry.node != node) continue;
    api::set(entry.volume_object, "kind", "PersistentVolume");
    const std::string path = volumes::directory_of(api::Object(std::move(entry.volume_object)));
    if (path.empty() || names_in(path).empty()) continue;
    fmt::print(
        "note: {}: the backup of {} does not replace the files in {}{}\n", entry.subject(), entry.time,
        terminal_text(path),
        is_own ? ""
               : ". If they may be another cluster's, its pods wait, and `mk doctor` shows how to choose");
    if (!is_own) out.push_back(entry.volume);
  }
  return out;
}

rt::Task<Result<Missing>> mark_missing(const Run& run, Manifest manifest, std::string node,
                                       std::vector<std::string> foreign) {
  // This backup may lack the images for which an earlier restore waits.
  for (const Entry& images : read_pending_images(run))
    if (images.node == node) MK_CO_TRY(co_await mark_images(run, images, true));
  Missing out;
  std::map<std::string, Entry, std::less<>> by_owner;
  for (Entry& entry : manifest.entries) {
    if (entry.snapshot.empty()) continue;
    if (entry.volume.empty()) {
      if (entry.node == manifest.server && entry.error.empty()) entry.is_from_server = true;
      MK_CO_ASSIGN(Entry images, co_await mark_images(run, entry, !node.empty()));
      out.entries.push_back(std::move(images));
    } else if (entry.is_external) {
      entry.error.clear();  // it is that of a later backup
      out.entries.emplace_back(entry).skipped = why_not_in_place(entry);
    } else {
      by_owner.emplace(entry.owner(), entry);
    }
  }
  MK_CO_ASSIGN(const auto volumes, co_await run.list(kVolumes));
  for (const api::Object& volume : volumes) {
    const auto saved = by_owner.find(entry_of(volume).owner());
    // A volume that has opted out, or that had no data yet, gets an empty directory.
    // An adopted directory is no cache, so its pods wait.
    const bool is_excluded =
        std::ranges::count(manifest.excluded, volume.uid()) > 0 && !api::places::is_adopted(volume);
    const bool starts_empty = volume.label(kLocalPathNode).empty()
                                  ? is_excluded && api::mirror::record_of(volume)
                                  : is_excluded || volume.annotation(kLocalPathData).empty();
    if (!is_of_node(volume, node)) continue;
    Entry source = saved == by_owner.end() ? entry_of(volume) : saved->second;
    source.is_given_up = true;
    for (const std::string& holder : volumes::nodes_with_data(volume)) {
      MK_CO_ASSIGN(const api::Object present, co_await run.find_node(holder));
      if (node.empty() ? holder != run.predecessor : bool(present)) source.is_given_up = false;
    }
    if (saved == by_owner.end() && !starts_empty) {
      if (node.empty()) continue;
      const bool is_lost = source.is_given_up || volume.annotation(kLocalPathData) == kDataMissing ||
                           is_withheld(volume, node);
      Entry& lacking = out.entries.emplace_back(source);
      (is_lost ? lacking.error : lacking.skipped) =
          fmt::format("backup {} has no copy of it; `mk backup history` lists any others", manifest.number);
      continue;
    }
    MK_CO_TRY(co_await mark_volume(run, volume, source, std::ranges::count(foreign, volume.name()) > 0, out));
  }
  if (!node.empty()) MK_CO_TRY(co_await hand_over_volumes(run, node));
  co_return out;
}

std::vector<Entry> read_pending_images(const Run& run) {
  const auto json = api::parse_json(read_file(pending_images_path(run)).value_or(""), own_data());
  std::vector<Entry> out;
  if (json.ok() && json->is_array())
    for (const api::Json& each : json->get_array())
      if (auto entry = Entry::from_json(each); entry.ok()) out.push_back(std::move(*entry));
  return out;
}

rt::Task<std::vector<Entry>> continue_images(const Run& run) {
  std::vector<Entry> out;
  for (const Entry& images : read_pending_images(run))
    if (const auto restored = co_await restore_images(run, images); !restored.ok())
      out.emplace_back(images).fail(restored.error());
  co_return out;
}

}  // namespace mk::backup
