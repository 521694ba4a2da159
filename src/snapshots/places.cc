#include "mk/snapshots/places.h"

#include <algorithm>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/instance/host.h"
#include "mk/snapshots/snapshot_file.h"

namespace mk::snapshots {
namespace {

constexpr std::string_view kFileScheme = "file://";

bool older(const Snapshot& left, const Snapshot& right) {
  return std::tie(left.created, left.name) < std::tie(right.created, right.name);
}

}  // namespace

Places Places::local(const instance::Options& options) {
  const std::string& folder = options.snapshot_dir;
  return Places(folder.empty() ? options.paths().snapshots() : folder, std::nullopt);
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

Result<bool> Places::is_from_mk(const Snapshot& snapshot) const {
  if (snapshot.location.starts_with(kFileScheme)) return snapshot.problem.empty();
  if (snapshot.size <= kSnapshotMagic.size()) return false;
  MK_ASSIGN(const std::string end,
            bucket_of(snapshot).read_from(snapshot.name, snapshot.size - kSnapshotMagic.size()));
  return end == kSnapshotMagic;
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
    MK_ASSIGN(const bool ours, is_from_mk(*each));
    each = ours ? each + 1 : gone.erase(each);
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
