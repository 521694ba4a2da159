#include "images/index.h"

#include <sys/stat.h>

#include <algorithm>

#include "images/lease.h"
#include "images/pull_access.h"
#include "mk/api/json.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/sys.h"
#include "mk/host/digest.h"
#include "mk/host/fs.h"
#include "names/runtime.h"

namespace mk::runtime {
namespace {

constexpr Log kLog("kubelet");
constexpr const char* kCopySuffix = ".copy";  // of a record's second copy

api::Json to_array(const std::vector<std::string>& strings) {
  api::JsonArray out;
  for (const auto& text : strings) out.emplace_back(text);
  return out;
}

api::Json encode(const StoredImage& image) {
  const auto& info = image.info;
  api::JsonObject out;
  out["id"] = info.id;
  out["names"] = to_array(info.names);
  out["digests"] = to_array(info.digests);
  out["size"] = info.size;
  out["pinned"] = info.pinned;
  if (image.is_replaced_import) out["replacedImport"] = true;
  if (info.is_pushed) out["pushed"] = true;
  out["entrypoint"] = to_array(info.entrypoint);
  out["command"] = to_array(info.command);
  out["env"] = to_array(info.env);
  out["workingDir"] = info.working_dir;
  out["user"] = info.user;
  out["stopSignal"] = info.stop_signal;
  out["platform"] = info.platform;
  out["chain"] = to_array(image.chain);
  out["manifest"] = image.manifest;
  if (image.volumes) out["volumes"] = to_array(*image.volumes);
  api::JsonObject pullers;
  for (const auto& [repository, hashes] : image.pullers) pullers[repository] = to_array(hashes);
  if (!pullers.empty()) out["pullers"] = std::move(pullers);
  return out;
}

Result<StoredImage> decode(std::string_view text) {
  MK_ASSIGN(const api::Json json, api::parse_json(text, own_data()));
  StoredImage out;
  auto& info = out.info;
  info.id = api::str(json, "id");
  info.names = api::strings(json, "names");
  info.digests = api::strings(json, "digests");
  info.size = api::num(json, "size");
  info.pinned = api::flag(json, "pinned");
  out.is_replaced_import = api::flag(json, "replacedImport");
  info.is_pushed = api::flag(json, "pushed");
  info.entrypoint = api::strings(json, "entrypoint");
  info.command = api::strings(json, "command");
  info.env = api::strings(json, "env");
  info.working_dir = api::str(json, "workingDir");
  info.user = api::str(json, "user");
  info.stop_signal = api::str(json, "stopSignal");
  info.platform = api::str(json, "platform");
  out.chain = api::strings(json, "chain");
  out.manifest = api::str(json, "manifest");
  if (api::member(json, "volumes") != nullptr) out.volumes = api::strings(json, "volumes");
  for (const auto& [repository, hashes] : api::object(json, "pullers")) {
    auto& recorded = out.pullers[std::string(repository)];
    if (!hashes.is_array()) continue;
    for (const auto& hash : hashes.get_array())
      if (hash.is_string()) recorded.emplace_back(hash.get_string());
  }
  const bool sound = valid_digest(info.id) && std::all_of(out.chain.begin(), out.chain.end(), valid_digest);
  if (!sound) return Error(Reason::kInvalid, "no image record");
  return out;
}

std::optional<rt::WallTime> written_at(const std::string& path) {
  struct stat info {};
  if (sys::stat(path, &info) != 0) return std::nullopt;
  return rt::WallTime(std::chrono::seconds(info.st_mtim.tv_sec));
}

bool erase_from(std::vector<std::string>& list, const std::string& what) {
  return std::erase(list, what) != 0;
}

void merge_into(std::vector<std::string>& list, const std::vector<std::string>& more) {
  for (const auto& text : more)
    if (std::find(list.begin(), list.end(), text) == list.end()) list.push_back(text);
}

}  // namespace

std::string ImageIndex::path(const std::string& id) const {
  return dir_ + "/" + std::string(digest_hex(id)) + ".json";
}

Result<void> ImageIndex::load() {
  MK_TRY(make_dirs(dir_));
  const auto changed = folder_changed();
  MK_ASSIGN(const auto names, list_store_directory(dir_));
  seen_ = changed;
  read_error_.reset();
  for (const auto& name : names) {
    const std::string file = dir_ + "/" + name;
    if (!name.ends_with(".json")) continue;  // a temporary file of a writer, or of a crashed one
    auto text = read_file(file);
    if (!text.ok() && text.error().is(Reason::kNotFound)) continue;  // removed meanwhile
    if (!text.ok()) read_error_ = text.error();
    auto image = text.ok() ? decode(*text) : Result<StoredImage>(std::move(text).error());
    if (!image.ok()) {
      if (auto copy = decode(read_file(file + kCopySuffix).value_or("")); copy.ok()) image = std::move(copy);
    }
    if (!image.ok()) {
      kLog.warn("image record skipped; pull or import the image again", "path", file, "error",
                image.error().message());
      continue;
    }
    image->info.stored_at = written_at(file);
    std::string id = image->info.id;
    images_.insert_or_assign(std::move(id), std::move(*image));
  }
  return ok();
}

std::int64_t ImageIndex::folder_changed() const {
  struct stat info {};
  if (sys::stat(dir_, &info) != 0) return 0;
  return info.st_mtim.tv_sec * 1'000'000'000 + info.st_mtim.tv_nsec;
}

void ImageIndex::refresh() {
  if (folder_changed() == seen_) return;
  images_.clear();
  if (auto loaded = load(); !loaded.ok())
    kLog.warn("cannot read the images' index", "error", loaded.error().message());
}

const StoredImage* ImageIndex::by_id(const std::string& id) const {
  const auto found = images_.find(id);
  return found == images_.end() ? nullptr : &found->second;
}

const StoredImage* ImageIndex::by_name(const std::string& name) const {
  for (const auto& [id, image] : images_) {
    const auto& names = image.info.names;
    const auto& digests = image.info.digests;
    if (id == name || std::find(names.begin(), names.end(), name) != names.end() ||
        std::find(digests.begin(), digests.end(), name) != digests.end())
      return &image;
  }
  return nullptr;
}

Result<void> ImageIndex::save(const StoredImage& image) const {
  const std::string record = api::to_json(encode(image));
  MK_TRY(write_file(path(image.info.id) + kCopySuffix, record, 0600));
  return write_file(path(image.info.id), record, 0600);
}

Result<void> ImageIndex::add(StoredImage image) {
  const auto names = image.info.names;
  const std::string id = image.info.id;
  if (const auto* known = by_id(id)) {
    merge_pull_access(image, *known);
    merge_into(image.info.names, known->info.names);
    merge_into(image.info.digests, known->info.digests);
    image.info.pinned = image.info.pinned || known->info.pinned;
    image.info.is_pushed = image.info.is_pushed || known->info.is_pushed;
  }
  MK_TRY(save(image));
  image.info.stored_at = written_at(path(id));
  images_.insert_or_assign(id, std::move(image));
  // After the new owner is durable: a crash in between leaves a name twice, never lost.
  for (auto& [other_id, other] : images_) {
    if (other_id == id) continue;
    bool changed = false;
    for (const auto& name : names) changed |= erase_from(other.info.names, name);
    if (!changed) continue;
    if (other.info.names.empty()) other.is_replaced_import |= std::exchange(other.info.pinned, false);
    MK_TRY(save(other));
  }
  return ok();
}

Result<void> ImageIndex::remove(const std::string& id) {
  if (images_.count(id) == 0) return ok();
  if (sys::unlink(path(id)) != 0 && errno != ENOENT) return sys_error("delete", path(id));
  sys::unlink(path(id) + kCopySuffix);
  images_.erase(id);
  return ok();
}

}  // namespace mk::runtime
