#include "mk/snapshots/places.h"

#include <algorithm>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/instance/health_notes.h"
#include "mk/instance/host.h"
#include "mk/instance/network_settings.h"
#include "mk/snapshots/snapshot_file.h"

namespace mk::snapshots {
namespace {

constexpr std::string_view kFileScheme = "file://";
constexpr std::size_t kExaminedMax = 16;  // for a predecessor; each takes two requests to a bucket

bool older(const Snapshot& left, const Snapshot& right) {
  return std::tie(left.created, left.name) < std::tie(right.created, right.name);
}

}  // namespace

std::vector<std::string> former_cluster_ids(const instance::DataDirectory& paths) {
  return instance::parts_of(trim(read_file(paths.former_cluster_ids()).value_or("")));
}

Places Places::local(const instance::Options& options) {
  Places out;
  out.folder_ = options.snapshot_dir.empty() ? options.paths().snapshots() : options.snapshot_dir;
  out.own_clusters_ = former_cluster_ids(options.paths());
  if (const auto id = read_file(options.paths().cluster_id()); id.ok())
    out.own_clusters_.emplace_back(trim(*id));
  return out;
}

Result<Places> Places::open(const instance::Options& options, std::shared_ptr<std::atomic<bool>> stop) {
  Places out = local(options);
  if (options.s3.on) {
    MK_ASSIGN(out.bucket_, Bucket::open(options.s3, std::move(stop)));
  }
  return out;
}

Result<std::vector<Snapshot>> Places::here() const {
  std::vector<Snapshot> out;
  MK_ASSIGN(const bool there, disk_->exists(folder_));
  if (!there) return out;
  MK_ASSIGN(const auto names, disk_->list(folder_));
  for (const auto& name : names) {
    if (name.starts_with(".") || file_exists(folder_ + "/" + name + "/.")) continue;  // such as lost+found
    Snapshot snapshot;
    snapshot.name = name;
    snapshot.location = std::string(kFileScheme) + folder_ + "/" + name;
    MK_ASSIGN(const auto file, disk_->open(folder_ + "/" + name, store::Disk::Open::kExisting));
    MK_ASSIGN(snapshot.size, file->size());
    const auto facts = read_snapshot_facts(*disk_, folder_ + "/" + name);
    if (facts.ok()) snapshot.created = facts->created;
    if (!facts.ok()) snapshot.problem = facts.error().message();
    out.push_back(std::move(snapshot));
  }
  return out;
}

Result<std::vector<Snapshot>> Places::in_bucket() const {
  std::vector<Snapshot> out;
  if (!bucket_) return out;
  MK_ASSIGN(const auto items, bucket_->list());
  for (const auto& item : items)
    out.push_back(Snapshot{item.name, item.size, item.modified, bucket_->location(item.name), {}});
  if (const auto old = bucket_->verbatim_folder()) {
    // A store that refuses such keys holds none.
    for (const auto& item : old->list().value_or(std::vector<Bucket::Item>()))
      if (std::ranges::find(items, item.name, &Bucket::Item::name) == items.end())
        out.push_back(Snapshot{item.name, item.size, item.modified, old->location(item.name), {}});
  }
  return out;
}

Result<std::string> Places::upload(const std::string& name) const {
  MK_ASSIGN(const auto file, disk_->open(folder_ + "/" + name, store::Disk::Open::kExisting));
  // Two clusters with one node name and one schedule choose the same name.
  MK_ASSIGN(const auto present, in_bucket());
  if (const auto same = std::ranges::find(present, name, &Snapshot::name); same != present.end()) {
    MK_ASSIGN(const auto facts, facts_of(*same));
    if (!is_own(facts))
      return Error(Reason::kAlreadyExists,
                   same->location + " belongs to another cluster; give each cluster its own --s3-folder");
  }
  MK_TRY(bucket_->put(*file, name));
  return bucket_->location(name);
}

Result<void> Places::download(const std::string& name, store::File& into) const {
  auto fetched = bucket_->get(name, into);
  const auto old = bucket_->verbatim_folder();
  if (!fetched.ok() && old && old->get(name, into).ok()) return ok();
  return fetched;
}

Bucket Places::bucket_of(const Snapshot& snapshot) const {
  const auto old = bucket_->verbatim_folder();
  return old && old->location(snapshot.name) == snapshot.location ? *old : *bucket_;
}

Result<std::optional<SnapshotFacts>> Places::facts_of(const Snapshot& snapshot) const {
  const auto read_end = [&](std::uint64_t count) {
    return bucket_of(snapshot).read_from(snapshot.name, snapshot.size - count);
  };
  auto facts = snapshot.location.starts_with(kFileScheme)
                   ? read_snapshot_facts(*disk_, snapshot.location.substr(kFileScheme.size()))
                   : read_snapshot_facts(snapshot.size, read_end);
  if (facts.ok()) return std::optional(std::move(*facts));
  if (!snapshot.problem.empty() || facts.error().is(Reason::kInvalid)) return std::optional<SnapshotFacts>();
  // An archived object does not show whose it is.
  if (facts.error().is(Reason::kConflict)) return std::optional<SnapshotFacts>();
  return std::move(facts).error();
}

bool Places::is_own(const std::optional<SnapshotFacts>& facts) const {
  return facts && std::ranges::count(own_clusters_, facts->cluster) > 0;
}

Result<std::optional<Snapshot>> Places::find_predecessor(Result<std::vector<Snapshot>> all,
                                                         const std::string& node) const {
  if (!all.ok()) return std::move(all).error();
  std::ranges::sort(*all, older);
  std::ranges::reverse(*all);
  const auto has_name = [&node](const Snapshot& each) {
    return each.name.find("-" + node + "-") != std::string::npos;
  };
  std::ranges::stable_partition(*all, has_name);
  all->resize(std::min(all->size(), kExaminedMax));
  std::optional<Snapshot> of_other_node;
  bool has_own = false;
  for (const Snapshot& each : *all) {
    MK_ASSIGN(const auto facts, facts_of(each));
    has_own = has_own || is_own(facts);
    if (!facts || is_own(facts)) continue;
    if (facts->node == node) return std::optional(each);
    if (!of_other_node) of_other_node = each;
  }
  return has_own ? std::nullopt : of_other_node;
}

Result<void> Places::remove(const Snapshot& snapshot) const {
  if (!snapshot.location.starts_with(kFileScheme)) return bucket_of(snapshot).remove(snapshot.name);
  MK_TRY(disk_->remove(snapshot.location.substr(kFileScheme.size())));
  return disk_->sync_dir(folder_);
}

Result<std::vector<Snapshot>> Places::prune(Result<std::vector<Snapshot>> all, const std::string& prefix,
                                            std::size_t keep, const std::string& newest) const {
  if (!all.ok()) return all;
  std::vector<Snapshot> gone;
  for (Snapshot& snapshot : *all) {
    const std::string_view name = snapshot.name;
    if (name.starts_with(prefix) && parse_int(name.substr(prefix.size())))
      gone.push_back(std::move(snapshot));
  }
  if (keep == 0 || gone.size() <= keep) return std::vector<Snapshot>();
  for (auto each = gone.begin(); each != gone.end();) {
    MK_ASSIGN(const auto facts, facts_of(*each));
    each = is_own(facts) ? each + 1 : gone.erase(each);
  }
  std::sort(gone.begin(), gone.end(), older);
  std::ranges::stable_partition(gone, [&newest](const Snapshot& each) { return each.name != newest; });
  gone.resize(gone.size() - std::min(gone.size(), keep));
  for (const auto& snapshot : gone) MK_TRY(remove(snapshot));
  return gone;
}

std::size_t bucket_retention(const instance::Options& options) {
  const auto given = parse_int(options.s3.retention);
  if (!given) return static_cast<std::size_t>(options.snapshot_retention);
  return static_cast<std::size_t>(*given < 1 || *given > INT32_MAX ? 0 : *given);
}

std::string node_name_of(const instance::Options& options) {
  return options.node_name.empty() ? instance::host_name() : options.node_name;
}

Result<std::vector<Snapshot>> list_snapshots(const instance::Options& options) {
  MK_ASSIGN(const Places places, Places::open(options));
  MK_ASSIGN(auto all, places.here());
  MK_ASSIGN(auto remote, places.in_bucket());
  for (auto& snapshot : remote) all.push_back(std::move(snapshot));
  std::sort(all.begin(), all.end(), older);
  return all;
}

Result<void> delete_snapshot(const instance::Options& options, const std::string& name) {
  MK_ASSIGN(const Places places, Places::open(options));
  MK_ASSIGN(const auto all, list_snapshots(options));
  bool found = false;
  for (const auto& snapshot : all) {
    if (snapshot.name != name) continue;
    found = true;
    MK_TRY(places.remove(snapshot));
  }
  // The server names another one at its next start, if there is any.
  if (found &&
      instance::read_health_note(options.data_dir, instance::HealthNote::kPredecessor).ends_with("/" + name))
    instance::clear_health_note(options.data_dir, instance::HealthNote::kPredecessor);
  if (found) return ok();
  return Error(Reason::kNotFound, "there is no snapshot " + name + "; `mk snapshot list` shows them");
}

Result<std::vector<Snapshot>> prune_snapshots(const instance::Options& options, const std::string& kind) {
  MK_ASSIGN(const Places places, Places::open(options));
  const std::string prefix = kind + "-" + node_name_of(options) + "-";
  const auto keep = static_cast<std::size_t>(options.snapshot_retention);
  MK_ASSIGN(auto gone, places.prune(places.here(), prefix, keep));
  MK_ASSIGN(const auto remote, places.prune(places.in_bucket(), prefix, bucket_retention(options)));
  gone.insert(gone.end(), remote.begin(), remote.end());
  return gone;
}

}  // namespace mk::snapshots
