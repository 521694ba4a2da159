#include "restoring/saved_state.h"

#include <fmt/core.h>

#include <algorithm>

#include "contents/site_files.h"
#include "mk/api/readable.h"
#include "mk/apiserver/stored_object.h"
#include "mk/base/disk_space.h"
#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/instance/cluster_secrets.h"
#include "mk/snapshots/snapshot_file.h"

namespace mk::backup {
namespace {

constexpr std::size_t kObjectsInPage = 50;

Result<std::string> saved_root_key(const snapshots::OpenedSnapshot& opened) {
  MK_ASSIGN(const api::Json secrets, api::parse_json(opened.secrets, own_data()));
  const api::Json* secret = api::object(secrets, "files").if_contains("tls/encryption.key");
  if (secret == nullptr || !secret->is_string())
    return Error(Reason::kInvalid, "the snapshot lacks the key of its encrypted objects");
  instance::ServerFiles files;
  files.encryption_secret = secret->get_string();
  return files.encryption_key();
}

}  // namespace

Result<std::shared_ptr<SavedState>> SavedState::download(const Catalog& catalog, const Listed& backup,
                                                         const std::string& scratch) {
  auto out = std::make_shared<SavedState>(scratch + "/objects-" + random_token(8));
  MK_TRY(make_dirs(out->directory_, 0700));
  // The store shares this disk. The snapshot is there twice while it is unpacked.
  std::int64_t needed = 0;
  MK_TRY(catalog.program(backup.repository)
             .list(backup.snapshot, std::string("/") + kSnapshotDirectory, true,
                   [&needed](const restic::Node& file) {
                     needed += 2 * std::clamp<std::int64_t>(file.size, 0, std::int64_t{1} << 40);
                   }));
  DiskGrant room(scratch, Reserve::kStore, "the download of the backup's objects");
  MK_TRY(room.request(needed));
  MK_TRY(catalog.program(backup.repository)
             .restore(
                 backup.snapshot, out->directory_,
                 {std::string("--include=/") + kSnapshotDirectory, std::string("--include=/") + kTokenFile}));
  MK_TRY(out->unpack());
  return out;
}

SavedState::~SavedState() {
  reader_.reset();
  if (const auto removed = remove_tree(directory_); !removed.ok())
    Log("node").warn("a downloaded snapshot stays until the next start", "error", removed.error().message());
}

Result<void> SavedState::unpack() {
  const std::string folder = directory_ + "/" + kSnapshotDirectory, state = directory_ + "/state.db";
  const auto names = names_in(folder);
  const auto name =
      std::ranges::find_if(names, [](const std::string& each) { return !each.starts_with('.'); });
  if (name == names.end()) return Error(Reason::kInvalid, "the backup holds no snapshot of the cluster");
  const std::string file = folder + "/" + *name;
  const auto disk = store::make_real_disk();
  // The backup has the token of its own time, which opens the snapshot whatever was rotated since.
  MK_ASSIGN(const std::string token, read_file(directory_ + "/" + kTokenFile));
  MK_ASSIGN(const auto facts, snapshots::read_snapshot_facts(*disk, file));
  MK_ASSIGN(const auto opened, snapshots::open_snapshot(facts, std::string(trim(token))));
  MK_TRY(snapshots::extract_state(*disk, file, opened, state));
  MK_TRY(remove_tree(folder));
  MK_ASSIGN(reader_, store::StateReader::open(state));
  MK_ASSIGN(const store::Range ring, reader_->range(instance::kRingKey, "", 1));
  if (ring.entries.empty()) return ok();
  MK_ASSIGN(const std::string root_key, saved_root_key(opened));
  MK_ASSIGN(ring_, instance::decode_ring(ring.entries.front().value.view(), root_key));
  return ok();
}

Result<api::Object> SavedState::open(store::Entry entry) const {
  MK_ASSIGN(entry.value, ring_.open(entry.key, entry.value));
  api::Object out = apiserver::object_of_entry(entry);
  if (api::is_unreadable(out))
    return Error(Reason::kInvalid, std::string(out.annotation(api::kUnreadableAnnotation)));
  return out;
}

Result<std::set<std::string>> SavedState::resources_in(const std::string& ns) {
  std::set<std::string> out;
  const std::string middle = "/" + ns + "/";
  MK_TRY(reader_->each_key([&](std::string_view key, store::Revision, store::Revision) {
    const std::string_view resource = key.substr(0, key.find('/'));
    if (key.substr(resource.size()).starts_with(middle)) out.emplace(resource);
  }));
  return out;
}

Result<api::Object> SavedState::find(const std::string& resource, const api::Key& key) {
  const std::string wanted = resource + "/" + key.ns + "/" + key.name;
  MK_ASSIGN(store::Range found, reader_->range(wanted, "", 1));
  if (found.entries.empty() || found.entries.front().key != wanted) return api::Object();
  return open(std::move(found.entries.front()));
}

Result<std::vector<SavedState::Saved>> SavedState::page(const std::string& resource, const std::string& ns,
                                                        const std::string& after) {
  const std::string prefix = resource + "/" + ns + "/";
  MK_ASSIGN(const store::Range found, reader_->range(prefix, prefix + after, kObjectsInPage));
  std::vector<Saved> out;
  out.reserve(found.entries.size());
  for (const store::Entry& entry : found.entries)
    out.push_back({entry.key.substr(prefix.size()), open(entry)});
  return out;
}

}  // namespace mk::backup
