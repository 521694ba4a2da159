#include "mk/volumes/trash.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>

#include "mk/api/mirror.h"
#include "mk/api/record.h"
#include "mk/api/volume_hold.h"
#include "mk/base/disk_space.h"
#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/base/real_path.h"
#include "mk/base/sys.h"
#include "mk/base/sys_error.h"
#include "mk/host/disk_use.h"
#include "mk/rt/clock.h"
#include "mk/volumes/disks.h"
#include "mk/volumes/ephemeral.h"
#include "trash_directory.h"

namespace mk::volumes {
namespace {

api::Json lasting_part(const api::Object& object) {
  api::Json out = object.json();
  for (const char* path : {"status", "metadata.managedFields", "metadata.resourceVersion",
                           "metadata.deletionTimestamp", "metadata.deletionGracePeriodSeconds"})
    api::erase(out, path);
  return out;
}

TrashEntry brief(TrashEntry entry) {
  const bool is_ephemeral =
      std::ranges::any_of(api::list(entry.claim_object, "metadata.ownerReferences"),
                          [](const api::Json& each) { return api::str(each, "kind") == "Pod"; });
  entry.volume_object = entry.claim_object = nullptr;
  if (is_ephemeral)
    api::set(entry.claim_object, "metadata.ownerReferences",
             api::JsonArray(1, api::JsonObject{{"kind", "Pod"}}));
  return entry;
}

}  // namespace

// The kernel compares the mounts before it refuses to rename ".".
bool is_same_mount(const std::string& first, const std::string& second) {
  struct stat one = {}, other = {};
  return sys::stat(first + "/", &one) == 0 && sys::stat(second + "/", &other) == 0 &&
         one.st_dev == other.st_dev && sys::rename(first + "/.", second + "/.") != 0 && errno != EXDEV;
}

std::string Trash::state_file(std::string_view name) const {
  return fmt::format("{}/trash/{}", options_.data_dir, name);
}

void Trash::notify(std::string event) const {
  if (options_.notify) options_.notify(std::move(event));
}

Result<void> Trash::keep_claim(const api::Object& volume, const api::Object& claim) const {
  if (api::mirror::record_of(volume)) notify();  // It may have brought entries from its other node.
  const std::string file = state_file("claims/" + path_component(volume.name())),
                    text = api::to_json(lasting_part(claim));
  if (read_file(file).value_or("") == text) return ok();
  MK_TRY(make_dirs(state_file("claims"), 0700));
  return write_file(file, text, 0600);
}

Result<void> Trash::forget_claim(std::string_view volume) const {
  const std::string file = state_file("claims/" + path_component(volume));
  return !file_exists(file) || sys::unlink(file) == 0 || errno == ENOENT ? ok() : sys_error("remove", file);
}

// The first needs no record, because it moves with the data directory. Mirrored volumes change their node.
std::vector<std::string> recorded_trash_bases(const std::string& data_dir) {
  std::vector<std::string> out{real_path(data_dir.substr(0, data_dir.rfind('/')) + "/storage")};
  const std::string records = data_dir + "/trash/disks/";
  for (const std::string& name : names_in(records))
    if (auto base = read_file(records + name); base.ok() && is_trash_id(name))
      out.push_back(*std::move(base));
  return out;
}

std::vector<std::string> Trash::recorded_bases() const {
  std::vector<std::string> out = recorded_trash_bases(options_.data_dir);
  for (const std::string& name : names_in(std::string(api::mirror::kMountRoot)))
    out.push_back(fmt::format("{}/{}", api::mirror::kMountRoot, name));
  return out;
}

std::vector<std::string> Trash::bases() const {
  auto out = recorded_bases();
  if (!options_.storage.empty() && std::ranges::count(out, options_.storage) == 0)
    out.push_back(options_.storage);
  return out;
}

Result<void> Trash::prepare(const std::string& base) const {
  MK_ASSIGN(const TrashDirectory directory, TrashDirectory::create(base));
  if (const auto known = recorded_bases();
      std::ranges::count(known, base) == 0 && real_path(base) != known.front()) {
    auto recorded = make_dirs(state_file("disks"), 0700);
    if (recorded.ok()) recorded = write_file(state_file("disks/" + random_token(kTrashIdSize)), base, 0600);
    if (base != options_.storage) MK_TRY(std::move(recorded));
  }
  if (!directory.ids().empty()) notify();  // The disk may have just been mounted.
  return ok();
}

std::vector<TrashDirectory> Trash::directories(const std::string& path) const {
  struct stat wanted = {}, info = {};
  if (!path.empty() && sys::stat(existing_part(path), &wanted) != 0) return {};
  std::vector<TrashDirectory> out;
  std::set<std::pair<dev_t, ino_t>> seen;
  for (const std::string& base : bases()) {
    if (sys::stat(base + "/", &info) != 0 || (!path.empty() && info.st_dev != wanted.st_dev) ||
        !seen.emplace(info.st_dev, info.st_ino).second)
      continue;
    if (auto directory = TrashDirectory::open(base); directory.ok()) out.push_back(*std::move(directory));
  }
  return out;
}

Result<TrashDirectory> Trash::directory_of(const std::string& id, const std::string& path) const {
  if (!is_trash_id(id)) return Error(Reason::kNotFound, "that is not the id of an entry in the trash");
  for (TrashDirectory& directory : directories(path))
    if (struct stat info = {}; sys::fstatat(directory.fd(), id, &info) == 0) return std::move(directory);
  return Error(Reason::kNotFound, "the trash has no entry " + id);
}

std::int64_t Trash::retention_of(const api::Object& volume) const {
  const auto stated = volume.annotation(kTrashRetention);
  return stated.empty() ? options_.retention : parse_retention(stated).value_or(-1);
}

TrashEntry Trash::describe(const api::Object& volume, const std::string& path, TrashReason reason) const {
  const host::DiskUse use = host::disk_use(path);
  TrashEntry out;
  out.volume = volume.name();
  out.ns = volume.text_at("spec.claimRef.namespace");
  out.claim = volume.text_at("spec.claimRef.name");
  out.time = rt::format_micro_time(rt::make_real_clock()->now());
  out.reason = reason;
  out.bytes = use.bytes;
  out.inodes = use.inodes;
  out.retention = retention_of(volume);
  const auto hold = api::volume::hold_of(volume);
  if (reason != TrashReason::kDeleted) out.operation = hold.uid;
  if (reason != TrashReason::kDeleted || hold.mode == api::volume::HoldMode::kReplace)
    out.together = hold.together;
  out.volume_object = lasting_part(volume);
  auto claim = api::parse_json(
      read_foreign_file(state_file("claims/" + path_component(out.volume)), kTrashClaimMax).value_or(""),
      charged_data());
  if (claim.ok() && api::str(*claim, "metadata.uid") == volume.text_at("spec.claimRef.uid"))
    out.claim_object = *std::move(claim);
  if (reason == TrashReason::kDeleted && is_ephemeral_volume(volume)) out.retention = 0;
  return out;
}

Result<std::string> Trash::put(const std::string& base, int parent, const std::string& name,
                               const TrashEntry& entry) const {
  MK_TRY(prepare(base));
  MK_ASSIGN(const TrashDirectory directory, TrashDirectory::open(base));
  const auto id = directory.add(parent, name, entry);
  notify();
  return id.ok() ? Result<std::string>(directory.path() + "/" + *id) : id;
}

std::vector<TrashEntry> Trash::list(const std::string& path) const {
  std::vector<TrashEntry> out;
  for (const TrashDirectory& directory : directories(path))
    for (const std::string& id : directory.ids()) out.push_back(brief(directory.read(id)));
  std::ranges::sort(out, {}, &TrashEntry::id);
  return out;
}

std::string Trash::page(const TrashQuery& asked) const {
  constexpr std::size_t kPageBytes = 1 << 20;
  const auto all = directories();
  std::multimap<std::string, const TrashDirectory*> ids;
  for (const TrashDirectory& directory : all)
    for (std::string& id : directory.ids(asked)) ids.emplace(std::move(id), &directory);
  std::string out = R"({"items":[)", last;
  for (const auto& [id, directory] : ids) {
    if (out.size() > kPageBytes && id != last) return std::move(out) + R"(],"continue":")" + last + "\"}";
    TrashEntry entry = directory->read(id);
    if (!asked.matches(entry)) continue;
    if (asked.is_brief) entry = brief(std::move(entry));
    out += (std::exchange(last, id).empty() ? "" : ",") + api::to_json(api::record::encode(entry));
  }
  return std::move(out) + "]}";
}

Result<TrashEntry> Trash::find(const std::string& id) const {
  MK_ASSIGN(const TrashDirectory directory, directory_of(id));
  return directory.read(id);
}

Result<void> Trash::release(const std::string& holder, const std::string& path) const {
  for (const TrashDirectory& directory : directories(path)) MK_TRY(directory.unpin(holder));
  notify();
  return ok();
}

}  // namespace mk::volumes
