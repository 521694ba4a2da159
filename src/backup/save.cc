#include "save.h"

#include "mk/api/resource.h"
#include "mk/api/views/storagev1.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "mk/volumes/placement.h"
#include "node_saving.h"
#include "selection.h"
#include "site_files.h"

namespace mk::backup {
namespace {

using namespace api::volume;

rt::Task<Result<std::string>> site_id(const Run& run) {
  MK_CO_ASSIGN(const api::Object system,
               co_await run.server.admin.get(api::resources::kNamespaces, api::Key("", "kube-system")));
  co_return std::string(system.uid());
}

// Retention counts backups, so each one names the last snapshot of what it could not save.
void carry_forward(Manifest& manifest, const Manifest& previous) {
  std::map<std::string, const Entry*> earlier;
  const auto key_of = [](const Entry& entry) {
    return entry.volume.empty() ? "node " + entry.node : entry.uid;
  };
  for (const Entry& entry : previous.entries) earlier[key_of(entry)] = &entry;
  std::set<std::string> incomplete;  // the nodes with such a volume
  for (const Entry& entry : manifest.entries)
    if (!entry.volume.empty() && entry.snapshot.empty() && earlier.contains(entry.uid))
      incomplete.insert(entry.node);
  for (Entry& entry : manifest.entries) {
    const auto last = earlier.find(key_of(entry));
    if (last == earlier.end() || last->second->snapshot.empty()) continue;
    const Entry& before = *last->second;
    const bool is_replaced =
        before.machine.empty() ? before.repository != entry.repository : before.machine != entry.machine;
    if (entry.volume.empty() && is_replaced && incomplete.contains(entry.node))
      entry.error =
          "the backup keeps those of the earlier machine until all volumes of the node are saved again";
    else if (!entry.snapshot.empty())
      continue;
    if (entry.error.empty() && entry.volume.empty()) continue;
    Entry kept = before;
    kept.error = entry.error.empty() ? "its node has no directory for it" : entry.error;
    kept.node = entry.node;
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
  MK_CO_TRY(co_await run.blocking([directory] { return remove_tree(directory); }));
  MK_CO_TRY(co_await run.server.snapshots.save("backup", options));
  MK_CO_ASSIGN(const auto volumes, co_await volume_directories(run));
  co_return co_await run.blocking(
      [options = run.server.options, token = run.server.files.token, volumes, directory] {
        return collect_site_files(options, token, volumes, directory);
      });
}

}  // namespace

std::string damage_warning(const std::string& repository) {
  return "repository " + repository +
         " is damaged, so a new backup in it may not be restorable; repair it and run `mk backup check`, or "
         "choose another --backup-destination";
}

rt::Task<Result<std::optional<Manifest>>> newest_backup(const Run& run, Catalog catalog) {
  MK_CO_ASSIGN(const std::string site, co_await site_id(run));
  co_return co_await run.blocking([catalog, site]() -> Result<std::optional<Manifest>> {
    const auto listed = catalog.list();
    if (listed.ok() ? !listed->empty() && listed->back().site != site
                    : listed.error().is(Reason::kUnauthorized))
      return Error(
          Reason::kConflict,
          catalog.destination().text() +
              " holds the backups of another cluster, or with another password. mk adds none to them. "
              "Restore them with `mk backup restore --site`, or choose another --backup-destination");
    if (!listed.ok()) return listed.error();
    if (listed->empty()) return std::optional<Manifest>();
    MK_ASSIGN(Manifest manifest, catalog.load(listed->back()));
    return std::optional(std::move(manifest));
  });
}

rt::Task<Result<Manifest>> save_backup(const Run& run, Catalog catalog, std::optional<Manifest> previous,
                                       std::set<std::string> damaged) {
  const instance::Options& options = run.server.options;
  const std::string directory = options.paths().backup() + "/site", began = run.now();
  MK_CO_TRY(co_await run.blocking([catalog]() -> Result<void> {
    MK_TRY(catalog.destination().check_writable());
    return catalog.ensure(kSiteRepository);
  }));
  MK_CO_TRY(co_await save_cluster(run, directory));
  MK_CO_ASSIGN(Manifest manifest, co_await select_entries(run));
  std::map<std::string, Entry> earlier;
  if (previous)
    for (const Entry& entry : previous->entries)
      if (!entry.snapshot.empty() && !damaged.contains(entry.repository)) earlier[entry.repository] = entry;
  co_await save_entries(run, catalog, manifest.entries, std::move(earlier));
  if (previous) carry_forward(manifest, *previous);
  omit_empty_entries(manifest);
  for (Entry& entry : manifest.entries)
    if (entry.error.empty() && damaged.contains(entry.repository))
      entry.error = damage_warning(entry.repository);
  manifest.number = previous ? previous->number + 1 : 1;
  manifest.time = began;
  MK_CO_ASSIGN(manifest.site, co_await site_id(run));
  manifest.cluster = run.server.files.cluster_id;
  manifest.server = snapshots::node_name_of(options);
  run.show("the cluster's state");
  MK_CO_TRY(co_await run.blocking(
      [catalog, manifest, directory, is_damaged = damaged.contains(kSiteRepository)]() -> Result<void> {
        auto saved = catalog.save(manifest, directory, is_damaged);
        MK_TRY(remove_tree(directory));
        return saved;
      }));
  co_await annotate_volumes(run, manifest);
  co_return std::move(manifest);
}

}  // namespace mk::backup
