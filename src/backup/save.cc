#include "save.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/mirror.h"
#include "mk/api/resource.h"
#include "mk/api/views/storagev1.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/volumes/placement.h"
#include "site_files.h"

namespace mk::backup {
namespace {

using namespace api::volume;
namespace corev1 = api::corev1;

// The entries of the next backup, and which of them each node saves.
struct Selection {
  Manifest manifest;
  std::map<std::string, std::vector<std::size_t>> by_node;
};

rt::Task<Result<std::string>> site_id(const Run& run) {
  MK_CO_ASSIGN(const api::Object system,
               co_await run.server.admin.get(api::resources::kNamespaces, api::Key("", "kube-system")));
  co_return std::string(system.uid());
}

api::Json without_managed_fields(const api::Object& object) {
  api::Json out = object.json();
  api::erase(out, "metadata.managedFields");
  return out;
}

rt::Task<Result<void>> select_volume(const Run& run, api::Object volume, Selection& selection) {
  Entry entry = entry_of(volume);
  api::Object claim;
  if (!entry.claim.empty()) {
    MK_CO_ASSIGN(claim, co_await run.find(kClaims, api::Key(entry.ns, entry.claim)));
  }
  if (claim && !refers_to(volume, claim)) claim = {};
  std::string wish = claim ? to_lower(claim.annotation(kBackup)) : "";
  if (const std::string name = class_of(volume); wish.empty() && !name.empty()) {
    MK_CO_ASSIGN(const api::Object storage_class, co_await run.find(kClasses, api::Key("", name)));
    if (storage_class) wish = to_lower(storage_class.annotation(kBackup));
  }
  const bool is_mirrored = !volume.annotation(api::mirror::kRecord).empty();
  const bool is_wanted = wish == "true" || is_mirrored || !volume.label(kBackupNode).empty();
  if (entry.node.empty() && !is_wanted) co_return ok();
  if (wish == "false") {
    selection.manifest.excluded.push_back(entry.uid);
    co_return ok();
  }
  entry.volume_object = without_managed_fields(volume);
  if (claim) entry.claim_object = without_managed_fields(claim);
  if (entry.node.empty() && is_mirrored)
    entry.error = "this release cannot read the record of its copies";
  else if (entry.node.empty())
    entry.error = fmt::format(
        "mk backs up only local-path and mirrored volumes, and `local` directories with the label {}",
        kBackupNode);
  else if (hold_of(volume).mode != HoldMode::kNone)
    entry.error = "it is being restored or moved";
  else
    selection.by_node[entry.node].push_back(selection.manifest.entries.size());
  selection.manifest.entries.push_back(std::move(entry));
  co_return ok();
}

rt::Task<Result<Selection>> select_entries(const Run& run) {
  Selection out;
  MK_CO_ASSIGN(const auto nodes, co_await run.list(api::resources::kNodes));
  for (const api::Object& node : nodes) {
    out.by_node[std::string(node.name())].push_back(out.manifest.entries.size());
    out.manifest.entries.push_back(images_of(node));
  }
  MK_CO_ASSIGN(const auto volumes, co_await run.list(kVolumes));
  for (const api::Object& volume : volumes) MK_CO_TRY(co_await select_volume(run, volume, out));
  co_return out;
}

void take_outcome(Entry& entry, const restic::Outcome& outcome, const std::string& time) {
  entry.error = outcome.error;
  if (!outcome.error.empty() || outcome.snapshot.empty()) return;
  entry.snapshot = outcome.snapshot;
  entry.base = outcome.base;
  entry.time = time;
  entry.inconsistency = outcome.inconsistency;
  entry.fingerprint = outcome.fingerprint;
  entry.bytes = outcome.bytes;
  entry.added = outcome.added;
  entry.paused_ms = outcome.paused_ms;
  entry.is_sparse = outcome.is_sparse;
}

rt::Task<> save_node(const Run& run, Catalog catalog, std::string node, std::vector<Entry*> entries) {
  const auto found = co_await run.machine(node);
  std::vector<Entry> asked;
  for (Entry*& entry : entries) {
    run.show(entry->subject());
    if (found.ok()) entry->machine = found->id;
    auto ensure = [catalog, name = entry->repository] { return catalog.ensure(name); };
    const auto ready =
        found.ok() && is_ready_node(found->node) ? co_await run.blocking(std::move(ensure)) : ok();
    if (ready.ok()) asked.push_back(*entry);
    if (!ready.ok()) std::exchange(entry, nullptr)->error = ready.error().message();
  }
  std::erase(entries, nullptr);
  const std::string began = run.now();
  const auto outcomes =
      co_await run.on_node(node, restic::NodeJob::Action::kSave, std::move(asked), catalog.destination());
  for (std::size_t i = 0; i < entries.size(); ++i) take_outcome(*entries[i], outcomes[i], began);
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

// The uid keeps a later machine of this name from reading the images of this one. An agent cannot give itself
// the label.
Entry images_of(const api::Object& node) {
  return {.node = std::string(node.name()),
          .repository = fmt::format("images/{}_{}", node.name().substr(0, 200), node.uid()),
          .is_from_server = node.find_label("node-role.kubernetes.io/control-plane").has_value()};
}

std::string damage_warning(const std::string& repository) {
  return "repository " + repository +
         " is damaged, so a new backup in it may not be restorable; repair it and run `mk backup check`, or "
         "choose another --backup-destination";
}

Entry entry_of(const api::Object& volume) {
  const auto claim = corev1::PersistentVolume(volume).spec().claim_ref();
  Entry out{std::string(volume.name()), std::string(volume.uid()), std::string(claim.ns()),
            std::string(claim.name()), std::string(data_node(volume))};
  // The API does not validate a claimRef.
  std::string label = (out.claim.empty() ? out.volume : out.ns + "_" + out.claim).substr(0, 160);
  std::ranges::replace_if(
      label, [](char c) { return c == '.' || snapshots::kNameCharacters.find(c) == std::string_view::npos; },
      '-');
  out.repository = "volumes/" + label + "_" + out.uid;
  return out;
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
  MK_CO_ASSIGN(Selection selection, co_await select_entries(run));
  Manifest& manifest = selection.manifest;
  for (const auto& [node, indexes] : selection.by_node) {
    std::vector<Entry*> entries;
    for (const std::size_t index : indexes) entries.push_back(&manifest.entries[index]);
    co_await save_node(run, catalog, node, std::move(entries));
  }
  if (previous) carry_forward(manifest, *previous);
  std::erase_if(manifest.entries,
                [](const Entry& each) { return each.snapshot.empty() && each.error.empty(); });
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
  // The annotation only informs, and its volume may be gone.
  for (const Entry& entry : manifest.entries)
    if (!entry.volume.empty() && entry.error.empty())
      (void)co_await run.annotate(api::Object(entry.volume_object), {{kLastBackup, entry.time}});
  co_return std::move(manifest);
}

}  // namespace mk::backup
