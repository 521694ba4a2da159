#include "saving/save.h"

#include "contents/selection.h"
#include "contents/site_files.h"
#include "contents/unsaved_places.h"
#include "destination/listing.h"
#include "destination/password.h"
#include "destination/retention.h"
#include "destination/saved_credentials.h"
#include "destination/spare_files.h"
#include "mk/api/views/storagev1.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/volumes/placement.h"
#include "mk/volumes/remote_paths.h"
#include "mk/volumes/scratch.h"
#include "restoring/new_namespace.h"
#include "saving/node_saving.h"
#include "saving/pruning.h"
#include "saving/repair.h"

namespace mk::backup {
namespace {

using namespace api::volume;

// Retention counts backups, so each one names the last snapshot of what it could not save.
void carry_forward(Manifest& manifest, const Manifest& previous) {
  std::map<std::string, const Entry*> earlier;
  const auto key_of = [](const Entry& entry) {
    return entry.volume.empty() ? "node " + entry.node : entry.owner();
  };
  for (const Entry& entry : previous.entries) earlier[key_of(entry)] = &entry;
  std::set<std::string> incomplete;  // the nodes with such a volume
  for (const Entry& entry : manifest.entries)
    if (!entry.volume.empty() && entry.snapshot.empty() && earlier.contains(entry.owner()))
      incomplete.insert(entry.node);
  for (Entry& entry : manifest.entries) {
    const auto last = earlier.find(key_of(entry));
    if (last == earlier.end() || last->second->snapshot.empty()) continue;
    const Entry& before = *last->second;
    const bool is_replaced = before.machine.empty()
                                 ? first_generation(before.repository) != first_generation(entry.repository)
                                 : before.machine != entry.machine;
    if (entry.volume.empty() && is_replaced && incomplete.contains(entry.node))
      entry.error =
          "the backup keeps those of the earlier machine until all volumes of the node are saved again";
    else if (!entry.snapshot.empty())
      continue;
    if (entry.error.empty() && entry.volume.empty()) continue;
    Entry kept = before;
    kept.error = entry.error.empty() ? "its node has no directory for it" : entry.error;
    std::tie(kept.node, kept.cause, kept.summary) = std::tie(entry.node, entry.cause, entry.summary);
    kept.added = kept.paused_ms = 0;
    entry = std::move(kept);
  }
}

// The directories of this machine that hold volumes. A nodePath may also hold those of deleted volumes.
rt::Task<Result<std::set<std::string>>> volume_directories(const Run& run) {
  std::set<std::string> out{run.server.options.default_local_storage_path};
  const std::string own = snapshots::node_name_of(run.server.options);
  MK_CO_ASSIGN(const auto volumes, co_await run.list(kVolumes));
  for (const api::Object& volume : volumes) {
    if (const auto node = data_node(volume); !node.empty() && node != own) continue;
    out.insert(volumes::directory_of(volume));
  }
  MK_CO_ASSIGN(const auto classes, co_await run.list(kClasses));
  for (const api::Object& each : classes)
    out.emplace(api::storagev1::StorageClass(each).parameters()["nodePath"]);
  out.erase("");
  co_return out;
}

rt::Task<Result<void>> save_cluster(const Run& run, std::string directory) {
  run.show("the cluster's state");
  instance::Options options = run.server.options;
  options.snapshot_dir = directory + "/" + kSnapshotDirectory;
  options.snapshot_compress = false;  // restic deduplicates the pages
  options.snapshot_retention = 0;
  MK_CO_TRY(make_dirs(directory, 0700));
  MK_CO_TRY(co_await run.server.snapshots.save("backup", options, snapshots::StateForm::kReadable));
  MK_CO_ASSIGN(const auto volumes, co_await volume_directories(run));
  co_return co_await run.blocking(
      [options = run.server.options, token = run.server.files.token, volumes, directory] {
        return collect_site_files(options, token, volumes, directory);
      });
}

constexpr std::size_t kRecordedRunsMax = 200;

// Blocking.
bool lies_in(const Destination& destination, const std::string& directory) {
  return !directory.empty() && destination.is_directory() &&
         api::places::lies_within(volumes::local_real_path(destination.text()),
                                  volumes::local_real_path(directory));
}

// The deletion of such a volume's claim would move all backups to the trash.
rt::Task<Result<void>> retain_enclosing_volumes(const Run& run, Destination destination) {
  MK_CO_ASSIGN(const auto all, co_await run.list(api::volume::kVolumes));
  for (const api::Object& volume : all) {
    if (volume.label(api::volume::kLocalPathNode) != snapshots::node_name_of(run.server.options)) continue;
    if (!co_await run.blocking(
            [destination, volume] { return lies_in(destination, volumes::directory_of(volume)); }))
      continue;
    api::Draft<api::corev1::PersistentVolume> change;
    change.metadata().annotations()[kHoldsBackups].set("true");
    change.spec().persistent_volume_reclaim_policy().set(api::corev1::PersistentVolumeReclaimPolicy::kRetain);
    MK_CO_TRY(co_await run.merge(api::volume::kVolumes, volume.key(), change.patch()));
  }
  co_return ok();
}

// Each backup of such a static volume would contain the earlier ones.
rt::Task<Result<void>> refuse_enclosing_entries(const Run& run, Destination destination, Manifest& manifest) {
  MK_CO_ASSIGN(const auto all, co_await run.list(api::volume::kVolumes));
  for (const api::Object& volume : all) {
    const auto entry = std::ranges::find(manifest.entries, volume.uid(), &Entry::uid);
    if (entry == manifest.entries.end() ||
        volume.label(api::volume::kBackupNode) != snapshots::node_name_of(run.server.options))
      continue;
    const bool encloses = co_await run.blocking(
        [destination, volume] { return lies_in(destination, volumes::directory_of(volume)); });
    if (encloses)
      entry->error =
          fmt::format("it contains the destination {}; choose another, or opt it out with {}=false",
                      destination.text(), api::volume::kBackup);
  }
  co_return ok();
}

// What makes a backup less useful than it seems. Blocking.
std::vector<std::string> find_risks(const instance::Options& options, const Destination& destination,
                                    const Manifest& manifest) {
  std::vector<std::string> out = check_pushed_blobs(options), beside;
  for (Entry entry : manifest.entries) {
    if (!entry.warning.empty()) out.push_back(entry.subject() + ": " + entry.warning);
    if (entry.volume.empty() || entry.is_external || entry.node != manifest.server) continue;
    api::set(entry.volume_object, "kind", "PersistentVolume");
    const std::string path = volumes::directory_of(api::Object(std::move(entry.volume_object)));
    // A mirrored volume has a copy on another machine.
    if (!path.empty() && !volumes::is_remote_path(path) && destination.shares_disk_with(path))
      beside.push_back(entry.subject());
    if (entry.error.empty() && lies_in(destination, path))
      out.push_back(fmt::format(
          "{} contains the destination {}, so each backup saves the earlier ones again, and mk keeps "
          "the volume if its claim is deleted. Choose another destination",
          entry.subject(), destination.text()));
  }
  if (!beside.empty())
    out.push_back(
        fmt::format("the backups in {0} are on the same disk as {1}{2}, so a failure of that disk loses "
                    "both. Choose another "
                    "destination, or accept this one by creating the file {3} in it",
                    destination.text(), beside.front(),
                    beside.size() > 1 ? fmt::format(" and {} more", beside.size() - 1) : "", kSameDiskMark));
  return out;
}

// One attempt to make a backup in one destination.
class Saving {
 public:
  Saving(const Run& run, Ledger& ledger)
      : run_(run), ledger_(ledger), record_(ledger.record), catalog_(ledger.catalog) {}

  rt::Task<Result<Manifest>> save() {
    const std::string began = run_.now();
    MK_CO_TRY(co_await read_previous());
    MK_CO_TRY(co_await retain_enclosing_volumes(run_, catalog_.destination()));
    MK_CO_TRY(co_await assign_host_directories(run_));
    (void)co_await unmark_used_namespaces(run_);  // A webhook may refuse it, and the next backup repeats it.
    MK_CO_TRY(co_await prepare());
    MK_CO_TRY(co_await run_.blocking([parent = parent_] { return parent.remove(); }));
    MK_CO_TRY(co_await save_cluster(run_, directory_));
    MK_CO_TRY(co_await check_password());
    MK_CO_ASSIGN(manifest_, co_await select());
    MK_CO_TRY(co_await refuse_enclosing_entries(run_, catalog_.destination(), manifest_));
    // restic reuses what a repository has without reading it, so a damaged one gets no new backup.
    for (Entry& entry : manifest_.entries)
      if (const Damage* damage = record_.damage_of(entry.repository);
          damage != nullptr && entry.error.empty())
        entry.error = "its repair must be repeated: " + describe_damage(*damage);
    const std::set<std::string> unfinished(record_.unfinished.begin(), record_.unfinished.end());
    for (const Entry& entry : manifest_.entries)
      if (entry.error.empty() && !unfinished.contains(entry.repository))
        record_.unfinished.push_back(entry.repository);
    (void)co_await save_record(run_, record_);  // A backup matters more, and pruning reports the failure.
    MK_CO_TRY(co_await save_data());
    for (const Entry& entry : manifest_.entries)
      if (entry.error.empty() && !unfinished.contains(entry.repository))
        std::erase(record_.unfinished, entry.repository);
    carry_forward(manifest_, previous_);
    omit_empty_entries(manifest_);
    MK_CO_TRY(co_await add_unsaved_mounts(run_, manifest_));

    manifest_.time = began;
    MK_CO_ASSIGN(manifest_.site, co_await site_id(run_));
    manifest_.cluster = run_.server.files.cluster_id;
    manifest_.server = snapshots::node_name_of(run_.server.options);
    manifest_.number = co_await last_number() + 1;
    manifest_.risks =
        co_await run_.blocking([options = run_.server.options, catalog = catalog_, manifest = manifest_] {
          return find_risks(options, catalog.destination(), manifest);
        });
    keep_deleted_claims(manifest_, previous_);
    std::set<std::int64_t> kept;
    for (const Listed& each : ledger_.listing.backups) kept.insert(each.number);
    manifest_.inventory = next_inventory(std::move(manifest_.inventory), manifest_.number,
                                         previous_.inventory, previous_.number, kept);
    MK_CO_TRY(co_await save_manifest());
    co_await annotate_volumes(run_, manifest_);
    co_return manifest_;
  }

  // Frees the space of the failed uploads, and says what takes the rest. "": another disk is full.
  rt::Task<std::string> settle_if_full() {
    if (!co_await run_.blocking([catalog = catalog_] { return has_filled(catalog); })) co_return "";
    co_await prune_full();
    co_return co_await run_.blocking([ledger = ledger_] { return describe_full(ledger); });
  }

 private:
  rt::Task<Result<void>> read_previous() {
    const auto read = [ledger = ledger_]() -> Result<std::pair<DestinationRecord, Manifest>> {
      Ledger checked = ledger;
      const auto& backups = ledger.listing.backups;
      MK_ASSIGN(Manifest newest,
                backups.empty() ? Result<Manifest>(Manifest()) : ledger.catalog.load(backups.back()));
      if (!ledger.listing.repositories.empty()) MK_TRY(find_missing_files(checked, newest));
      return std::pair(std::move(checked.record), std::move(newest));
    };
    MK_CO_ASSIGN(std::tie(record_, previous_), co_await run_.blocking(read));
    co_return ok();
  }

  // A restored store lacks the numbers that the other destinations got after its snapshot.
  rt::Task<std::int64_t> last_number() {
    const std::int64_t others = std::ssize(run_.server.options.backup_destinations) - 1;
    if (others == 0 || (previous_.cluster == manifest_.cluster && ledger_.listing.foreign.empty()))
      co_return ledger_.last_number;
    const AllBackups all = (co_await find_backups(run_)).value_or(AllBackups());
    // One that cannot be read has probably got a backup in the same round as this one.
    std::int64_t out = ledger_.last_number + (all.notes.empty() || previous_.number == 0 ? 0 : others);
    for (const auto* list : {&all.backups, &all.foreign})
      for (const Located& each : *list)
        if (each.backup.site == manifest_.site) out = std::max(out, each.backup.number);
    co_return out;
  }

  // Leaves a destination with room, whose damage is repaired or retired.
  rt::Task<Result<void>> prepare() {
    if (record_.runs.size() >= kRecordedRunsMax) record_.runs.erase(record_.runs.begin());
    record_.runs.push_back(run_.id);
    // A lower retention takes effect first, and a repair needs some space.
    if (co_await run_.blocking([catalog = catalog_] { return catalog.destination().is_full(); }))
      co_await prune_full();
    MK_CO_TRY(co_await repair_damage(run_, ledger_));
    MK_CO_TRY(
        co_await run_.blocking([catalog = catalog_] { return catalog.destination().check_writable(); }));
    if (!ledger_.listing.repositories.empty()) MK_CO_TRY(co_await save_credentials(run_, ledger_));
    site_ = ledger_.site_repository();
    if (const Damage* damage = record_.damage_of(site_))
      co_return Error(Reason::kServiceUnavailable,
                      "its repair must be repeated: " + describe_damage(*damage));
    auto identity = co_await run_.blocking([catalog = catalog_, site = site_]() -> Result<std::string> {
      MK_TRY(catalog.ensure(site));
      (void)keep_reserve(catalog);  // It fails on a full destination, which the backup then handles.
      return identity_of(catalog, site);
    });
    if (!identity.ok() && identity.error().is(Reason::kInvalid))
      record_.add_damage(site_, identity.error().message());
    MK_CO_ASSIGN(record_.identity, std::move(identity));
    const bool is_first = ledger_.listing.repositories.empty();
    if (std::ranges::count(ledger_.listing.repositories, site_) == 0)
      ledger_.listing.repositories.push_back(site_);
    if (const auto shared = co_await share_password(run_, catalog_.destination().password_of(site_));
        !shared.ok())
      Log("node").warn("cannot share the backup password with other servers", "error",
                       shared.error().message());
    co_return is_first ? co_await save_credentials(run_, ledger_) : ok();
  }

  // The snapshot may have keys that the holder of a retired password must not get.
  rt::Task<Result<void>> check_password() {
    MK_CO_TRY(co_await fetch_shared_password(run_));
    if (!is_retired(run_.server.options, catalog_.destination().passwords().back())) co_return ok();
    co_return Error(Reason::kConflict, "the password was changed during the backup, so it must be repeated");
  }

  // Each entry gets the present generation of its repository.
  rt::Task<Result<Manifest>> select() {
    MK_CO_ASSIGN(Manifest out, co_await select_entries(run_));
    std::map<std::string, std::string> generations;
    for (const Manifest& earlier : ledger_.manifests)
      for (const Entry& entry : earlier.entries)
        generations[first_generation(entry.repository)] = entry.repository;
    for (Entry& entry : out.entries) {
      const std::string& last = generations.try_emplace(entry.repository, entry.repository).first->second;
      entry.repository = record_.successor_of(in_epoch(last, catalog_.destination().epoch()));
    }
    co_return out;
  }

  rt::Task<Result<void>> save_data() {
    std::map<std::string, Entry> earlier;
    for (const Entry& entry : previous_.entries)
      if (!entry.snapshot.empty() && record_.damage_of(entry.repository) == nullptr)
        earlier[entry.repository] = entry;
    std::vector<Entry>& entries = manifest_.entries;
    co_await save_entries(run_, catalog_, entries, earlier);
    const auto lacks_space = [](const Entry& each) {
      return !each.error.empty() && each.cause == ErrorCause::kNoSpace;
    };
    const std::string why = std::ranges::any_of(entries, lacks_space) ? co_await settle_if_full() : "";
    for (Entry& entry : entries) {
      // restic has not run for such an entry, so its indexes are the same.
      if (earlier.contains(entry.repository) && earlier[entry.repository].snapshot == entry.snapshot)
        entry.index_digest = earlier[entry.repository].index_digest;
      if (!why.empty() && lacks_space(entry)) entry.error = why + ": " + entry.error;
      // The next run repairs what this check finds.
      if (entry.cause == ErrorCause::kDamaged || entry.cause == ErrorCause::kRepository)
        (void)co_await check_repository(run_, ledger_, entry.repository, "");
    }
    MK_CO_ASSIGN(entries, co_await run_.blocking(
                              [ledger = ledger_, entries] { return confirm_snapshots(ledger, entries); }));
    co_return ok();
  }

  // What a node has reported is not yet a fact.
  static Result<std::vector<Entry>> confirm_snapshots(const Ledger& ledger, std::vector<Entry> entries) {
    MK_TRY(ledger.check_still_there());
    const auto named = ledger.named_snapshots();
    for (Entry& entry : entries) {
      if (!entry.fingerprint.empty() && entry.index_digest.empty())
        entry.index_digest = index_digest(ledger.catalog, entry.repository).value_or("");
      const auto known = named.find(entry.repository);
      if (entry.snapshot.empty() || (known != named.end() && known->second.contains(entry.snapshot)))
        continue;
      MK_ASSIGN(const auto files, ledger.catalog.snapshot_files(entry.repository));
      if (!files.contains(entry.snapshot)) {
        entry.fail(Error(Reason::kNotFound, "the destination lacks the snapshot " +
                                                std::exchange(entry.snapshot, "") +
                                                " that its node has reported"));
      } else if (!ledger.catalog.store().read(entry.repository + "/spare").ok()) {
        (void)keep_spare_files(ledger.catalog.store(), entry.repository);  // The next check repeats it.
      }
    }
    return entries;
  }

  rt::Task<Result<void>> save_manifest() {
    run_.show("the cluster's state");
    const auto save = [ledger = ledger_, manifest = manifest_, directory = directory_,
                       site = site_]() -> Result<Listed> {
      MK_TRY(ledger.check_still_there());
      Ancestry line = ledger.ancestry;
      line[manifest.cluster] = manifest.number;
      MK_ASSIGN(Listed saved, ledger.catalog.save(manifest, directory, site, ancestry_text(line)));
      (void)keep_spare_files(ledger.catalog.store(), site);  // The next backup repeats it.
      return saved;
    };
    const auto saved = co_await run_.blocking(save);
    if (!saved.ok()) record_.add_unfinished(site_);
    MK_CO_TRY(co_await run_.blocking([parent = parent_] { return parent.remove(); }));
    if (!saved.ok()) {
      (void)co_await check_repository(run_, ledger_, site_, kAllData);  // The first error says more.
      co_return saved.error();
    }
    // This backup's line now names its ancestors. The next backup repeats a removal that fails.
    if (!ledger_.continued.contains(manifest_.cluster) && !std::exchange(ledger_.continued, {}).empty())
      (void)co_await run_.blocking([catalog = catalog_] { return unmark_continued(catalog); });
    ledger_.listing.backups.push_back(*saved);
    ledger_.manifests.push_back(manifest_.summary());
    record_.compare(ledger_.listing);
    co_return ok();
  }

  // Deletes only unfinished uploads, and the backups that retention has expired.
  rt::Task<> prune_full() {
    if (ledger_.listing.repositories.empty()) co_return;
    const Pruning pruning{.is_full = true, .in_use = manifest_.entries};
    if (const auto pruned = co_await prune(run_, ledger_, pruning); !pruned.ok())
      Log("node").warn("cannot prune a full destination", "error", pruned.error().message());
  }

  const Run& run_;
  Ledger& ledger_;
  DestinationRecord& record_;
  const Catalog& catalog_;
  // The thread of a cancelled run may still use its own directory.
  const volumes::Scratch parent_ = volumes::Scratch::for_site_files(run_.server.options.paths().backup());
  const std::string directory_ = parent_.path() + "/" + run_.id;
  std::string site_;
  Manifest previous_, manifest_;
};

}  // namespace

rt::Task<Result<Manifest>> save_backup(const Run& run, Ledger& ledger) {
  Saving saving(run, ledger);
  auto saved = co_await saving.save();
  if (saved.ok() || restic::cause_of(saved.error()) != ErrorCause::kNoSpace) co_return saved;
  const std::string why = co_await saving.settle_if_full();
  co_return why.empty() ? std::move(saved) : std::move(saved).error().wrap(why);
}

}  // namespace mk::backup
