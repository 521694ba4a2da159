#include "saving/pruning.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/base/assert.h"
#include "mk/base/ids.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/restic/format.h"
#include "mk/snapshots/places.h"
#include "operations/operation_steps.h"
#include "operations/operations.h"
#include "operations/restore.h"
#include "restoring/inert_copy.h"
#include "restoring/namespace_store.h"

namespace mk::backup {
namespace {

constexpr char kReserveFile[] = "reserve", kReservePath[] = "site/reserve";
constexpr std::size_t kReserveBytes = 4 << 20, kProbeBytes = 24 << 20;  // restic's packs have about 16 MiB

using SnapshotsByRepository = std::map<std::string, std::set<std::string>>;

// The files that the record gives up, and then the data that no snapshot needs.
struct Sweep {
  Ledger ledger;
  SnapshotsByRepository kept;
  std::set<std::string> continued;  // repositories whose upload a later run continues
  bool is_full = false;
  std::string running = {};          // the run that may still make snapshots
  SnapshotsByRepository bases = {};  // They stay too, but their absence is no damage.

  Result<void> run() {
    DestinationRecord& record = ledger.record;
    if (record.has_lost_backups()) return ok();
    SnapshotsByRepository expired;
    for (const std::string& each : record.expired)
      expired[each.substr(0, each.find(' '))].insert(each.substr(each.find(' ') + 1));
    for (const auto& [repository, snapshots] : kept) expired[repository];
    for (const std::string& repository : record.unfinished) expired[repository];
    Result<void> first_error;
    bool has_swept_all = true;
    for (const auto& [repository, snapshots] : expired) {
      const bool waits = continued.contains(repository);
      auto done = waits ? ok() : sweep(repository, snapshots);
      has_swept_all = has_swept_all && !waits && done.ok();
      if (!done.ok() && first_error.ok())
        first_error = std::move(done).error().wrap("repository " + repository);
    }
    if (has_swept_all)
      std::erase_if(record.runs, [this](const std::string& each) { return each != running; });
    return first_error;
  }

  // The record is an object of the API, and a name becomes a path.
  Result<void> sweep(const std::string& repository, const std::set<std::string>& expired) {
    DestinationRecord& record = ledger.record;
    const Catalog& catalog = ledger.catalog;
    const bool is_site = first_generation(repository) == kSiteRepository;
    if (!is_site && !is_data_repository(repository))
      return Error(Reason::kInvalid, "its name in the record is not valid");
    MK_ASSIGN(auto files, catalog.snapshot_files(repository));
    for (const std::string& id : is_site ? std::set<std::string>() : unused(repository, files, expired)) {
      MK_TRY(ledger.check_still_there());
      MK_ASSERT(!kept[repository].contains(id) && !record.has_lost_backups());
      record.add_unfinished(repository);
      MK_TRY(catalog.store().remove(files.extract(id).mapped()));
    }
    std::erase_if(record.expired,
                  [&repository](const std::string& each) { return each.starts_with(repository + " "); });
    if (std::ranges::count(record.unfinished, repository) == 0) return ok();
    MK_TRY(ledger.check_still_there());
    // Without its file, the packs of a snapshot look unused.
    if (std::ranges::any_of(kept[repository],
                            [&files](const std::string& id) { return !files.contains(id); }))
      return ok();
    if (record.damage_of(repository) == nullptr) {
      MK_ASSIGN(const bool exists, catalog.destination().has(repository));
      if (exists) MK_TRY(catalog.program(repository).prune(!is_full));
    } else if (files.empty()) {
      MK_TRY(remove_data(repository));
    } else {
      return ok();
    }
    std::erase(record.unfinished, repository);
    return ok();
  }

  std::set<std::string> unused(const std::string& repository, const std::map<std::string, std::string>& files,
                               const std::set<std::string>& expired) {
    std::set<std::string> out, unknown;
    for (const auto& [id, path] : files)
      if (!kept[repository].contains(id) && !bases[repository].contains(id))
        (expired.contains(id) ? out : unknown).insert(id);
    if (unknown.empty() || ledger.record.runs.empty()) return out;
    // A snapshot that cannot be read stays.
    for (const restic::Snapshot& each :
         ledger.catalog.program(repository).snapshots().value_or(std::vector<restic::Snapshot>()))
      if (unknown.contains(each.id) && std::ranges::count(ledger.record.runs, each.tag("run")) > 0)
        out.insert(each.id);
    return out;
  }

  // restic refuses to prune a damaged repository.
  Result<void> remove_data(const std::string& repository) {
    const FileStore& store = ledger.catalog.store();
    std::vector<std::string> directories{repository + "/index", repository + "/damaged",
                                         repository + "/locks"};
    for (int prefix = 0; prefix < 256; ++prefix)
      directories.push_back(fmt::format("{}/data/{:02x}", repository, prefix));
    for (const std::string& directory : directories) {
      MK_ASSIGN(const auto files, store.list(directory));
      for (const FileStore::File& file : files)
        if (restic::is_file_id(file.name)) MK_TRY(store.remove(directory + "/" + file.name));
    }
    ledger.record.clear_damage(repository);
    return ok();
  }
};

rt::Task<Result<std::vector<Entry>>> used_by_restores(const Run& run) {
  std::vector<Entry> out = read_pending_images(run);
  MK_CO_TRY(co_await settle_holds(run));
  MK_CO_ASSIGN(const auto operations, co_await unfinished_operations(run));
  for (const Operation& operation : operations)
    for (const volumes::Item& item : operation.status.items)
      if (operation.spec.type == volumes::OperationType::kRestore) out.push_back(entry_of(item));
  co_return out;
}

Retention retention_in(const Run& run, const Ledger& ledger) {
  if (ledger.record.has_lost_backups()) return {};
  const instance::Options& options = run.server.options;
  Retention retention{options.backup_retention, options.backup_retention_weekly,
                      options.backup_retention_monthly};
  for (const std::string& id : snapshots::former_cluster_ids(options.paths()))
    retention.own_clusters.insert(id);
  retention.own_clusters.insert(run.server.files.cluster_id);
  for (const Damage& each : ledger.record.damage)
    if (!each.is_accepted) retention.damaged.insert(each.repository);
  return retention;
}

// Takes the backups out of the ledger, and returns them.
Result<std::vector<Listed>> give_up_backups(Ledger& ledger, const Pruning& pruning,
                                            const Retention& retention) {
  DestinationRecord& record = ledger.record;
  Listing& listing = ledger.listing;
  std::vector<Listed> out;
  // Two lines may have given a backup the same number.
  const std::size_t foreign = pruning.is_foreign ? ledger.take_foreign(pruning.number) : 0;
  std::vector<std::size_t> deleted = backups_to_delete(ledger.manifests, retention, pruning);
  if (pruning.is_foreign) std::erase_if(deleted, [foreign](std::size_t i) { return i >= foreign; });
  const auto shared = pruning.number == 0 ? ledger.shared_backups() : std::set<std::string>();
  std::erase_if(deleted, [&](std::size_t i) { return shared.contains(listing.backups[i].snapshot); });
  std::ranges::reverse(deleted);
  for (const std::size_t i : deleted) {
    for (const Entry* entry : ledger.manifests[i].copies())
      for (const std::string& id : {entry->snapshot, entry->base})
        if (!id.empty()) record.expired.push_back(entry->repository + " " + id);
    out.push_back(listing.backups[i]);
    listing.backups.erase(listing.backups.begin() + static_cast<std::ptrdiff_t>(i));
    ledger.manifests.erase(ledger.manifests.begin() + static_cast<std::ptrdiff_t>(i));
  }
  for (const KnownBackup& known : record.backups) {
    if (pruning.number == 0 || pruning.is_foreign || known.number != pruning.number ||
        known.presence == Presence::kPresent)
      continue;
    const auto file = std::ranges::find(listing.unreadable, known.snapshot, &Listed::snapshot);
    record.runs.clear();  // Its data stays, as after accept_loss().
    out.push_back(file == listing.unreadable.end() ? Listed{known.snapshot} : *file);
    out.back().number = known.number;
    if (file != listing.unreadable.end()) listing.unreadable.erase(file);
  }
  for (const Listed& each : out) {
    std::erase_if(record.backups,
                  [&each](const KnownBackup& known) { return known.snapshot == each.snapshot; });
    record.add_unfinished(each.repository);
  }
  if (pruning.number != 0 && out.empty())
    return Error(Reason::kNotFound,
                 fmt::format("there is no backup {}; `mk backup list` shows them", pruning.number));
  return out;
}

// Only the newest backup needs its bases, as the parents of the next one.
Sweep plan_sweep(const Ledger& ledger, const Pruning& pruning) {
  Sweep out{ledger, ledger.named_snapshots(), {}, pruning.is_full};
  std::vector<Entry> newest =
      ledger.manifests.empty() ? std::vector<Entry>() : ledger.manifests.back().entries;
  for (const Entry& entry : newest)
    if (!entry.error.empty() && !pruning.is_full && pruning.number == 0 &&
        std::ranges::count(ledger.record.unfinished, entry.repository) > 0)
      out.continued.insert(entry.repository);
  std::set<std::string> expired(ledger.record.expired.begin(), ledger.record.expired.end());
  for (const Manifest& manifest : ledger.manifests)
    for (const Entry* entry : manifest.copies())
      if (!entry->base.empty() && entry->base != entry->snapshot)
        expired.insert(entry->repository + " " + entry->base);
  out.ledger.record.expired.assign(expired.begin(), expired.end());
  for (const Entry& entry : pruning.in_use) {
    // The record must still name the snapshot when its restore has ended.
    if (entry.snapshot.empty() || out.kept[entry.repository].contains(entry.snapshot)) continue;
    out.kept[entry.repository].insert(entry.snapshot);
    if (expired.contains(entry.repository + " " + entry.snapshot)) out.continued.insert(entry.repository);
  }
  newest.insert(newest.end(), pruning.in_use.begin(), pruning.in_use.end());
  for (const Entry& entry : newest)
    if (!entry.base.empty()) out.bases[entry.repository].insert(entry.base);
  return out;
}

}  // namespace

std::vector<std::size_t> backups_to_delete(const std::vector<Manifest>& all, const Retention& retention,
                                           const Pruning& pruning) {
  std::vector<std::size_t> out;
  if (pruning.number == 0) {
    out = expired_backups(all, retention);
    std::erase_if(out, [&](std::size_t i) { return pruning.planned.contains(all[i].number); });
    return out;
  }
  for (std::size_t i = 0; i < all.size(); ++i)
    if (all[i].number == pruning.number) out.push_back(i);
  return out;
}

rt::Task<Result<void>> prune(const Run& run, Ledger& ledger, Pruning pruning) {
  run.show("deleting old backups");
  MK_CO_ASSIGN(const auto used, co_await used_by_restores(run));
  pruning.in_use.insert(pruning.in_use.end(), used.begin(), used.end());
  MK_CO_ASSIGN(const auto plans, co_await stored_plans(run));
  for (const auto& [uid, plan] : plans) {
    if (pruning.number != 0 && plan.number == pruning.number)
      co_return Error(Reason::kConflict,
                      fmt::format("the restore of namespace {} uses backup {}. {}", plan.request.target(),
                                  plan.number, way_out(StoredPlan{uid, plan})));
    pruning.planned.insert(plan.number);
    for (const ObjectStep& step : plan.steps)
      if (!step.volume.snapshot.empty()) pruning.in_use.push_back(entry_of(step.volume));
  }
  MK_CO_ASSIGN(const auto namespaces, co_await run.list(api::resources::kNamespaces));
  for (const api::Object& each : namespaces)
    if (const auto copied = parse_int(each.annotation(kInertCopy)); copied && *copied != pruning.number)
      pruning.planned.insert(*copied);
  if (pruning.number != 0)
    pruning.is_full = co_await run.blocking([catalog = ledger.catalog] { return has_filled(catalog); });
  Ledger next = ledger;
  MK_CO_ASSIGN(const auto backups, give_up_backups(next, pruning, retention_in(run, ledger)));
  for (const Listed& each : backups) MK_ASSERT(!pruning.planned.contains(each.number));
  MK_CO_TRY(co_await save_record(run, next.record));
  auto sweep = std::make_shared<Sweep>(plan_sweep(next, pruning));
  sweep->running = run.id;
  const char* why = pruning.number != 0 ? "`mk backup delete` has named it" : "no retention setting keeps it";
  const auto done = co_await run.blocking([sweep, backups, why]() -> Result<void> {
    const Catalog& catalog = sweep->ledger.catalog;
    MK_TRY(sweep->ledger.check_still_there());
    if (sweep->is_full || catalog.destination().is_full()) MK_TRY(catalog.store().remove(kReservePath));
    for (const Listed& each : backups) {
      Log("node").info("deleting a backup", "number", each.number, "made", each.time, "destination",
                       catalog.destination().text(), "why", why);
      MK_TRY(catalog.remove(each));
    }
    return sweep->run();
  });
  ledger = sweep->ledger;
  MK_CO_TRY(co_await save_record(run, ledger.record));
  co_return done;
}

bool has_filled(const Catalog& catalog) {
  if (catalog.destination().is_full()) return true;
  const auto written = catalog.store().write(kProbeFile, random_bytes(kProbeBytes));
  (void)catalog.store().remove(kProbeFile);  // The next probe replaces it.
  return !written.ok() && restic::cause_of(written.error()) == ErrorCause::kNoSpace;
}

std::string describe_full(const Ledger& ledger) {
  constexpr std::size_t kNamedMax = 3;
  std::string out = fmt::format("the destination is full. It holds {} backups{}",
                                ledger.listing.backups.size(), ledger.catalog.destination().describe_use());
  std::vector<const Entry*> largest;
  if (!ledger.manifests.empty()) largest = ledger.manifests.back().copies();
  std::ranges::sort(largest, std::greater(), &Entry::bytes);
  for (std::size_t i = 0; i < std::min(largest.size(), kNamedMax); ++i)
    out += fmt::format("{} {} ({} MiB)", i == 0 ? ". The largest parts of the newest backup:" : ",",
                       largest[i]->subject(), largest[i]->bytes >> 20);
  return out + ". Free some space, lower the retention, or run `mk backup delete NUMBER`. The error was";
}

Result<void> keep_reserve(const Catalog& catalog) {
  MK_ASSIGN(const auto files, catalog.store().list(kSiteRepository));
  if (std::ranges::count(files, kReserveFile, &FileStore::File::name) > 0) return ok();
  return catalog.store().write(kReservePath, random_bytes(kReserveBytes));
}

}  // namespace mk::backup
