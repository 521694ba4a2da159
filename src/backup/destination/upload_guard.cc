#include "destination/upload_guard.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/pki/sha256.h"
#include "mk/restic/restic.h"
#include "mk/rt/clock.h"

namespace mk::backup {
namespace {

// restic closes an index at 150,000 blobs, and the last pack may add 400,000.
constexpr std::size_t kIndexTextMax = 96 << 20, kRecordTextMax = 4 << 20;
constexpr std::size_t kUnindexedMax = 100'000, kIndexesMax = 20'000, kRecordsMax = 64;
constexpr auto kLockLifetime = std::chrono::minutes(30);  // by restic's rule

std::string_view id_bytes(const restic::Blob& blob) {
  return {blob.id.data(), blob.id.size()};
}

std::string digest_of_blobs(const std::vector<restic::Blob>& blobs) {
  pki::Sha256 hash;
  for (const restic::Blob& each : blobs)
    hash.update(fmt::format("{} {} {} {} {}\n", id_bytes(each), each.is_tree, each.offset, each.length,
                            each.uncompressed_length));
  return hash.hex();
}

}  // namespace

std::string path_in(const std::string& repository, const std::string& type, const std::string& name) {
  return repository + "/" + type + "/" + (type == "data" ? name.substr(0, 2) + "/" : "") + name;
}

UploadGuard::UploadGuard(const FileStore& store, std::string repository, std::string password,
                         std::string_view tags, std::string scratch)
    : store_(store),
      repository_(std::move(repository)),
      password_(std::move(password)),
      scratch_(std::move(scratch)) {
  for (const std::string_view tag : split(tags, ','))
    if (!tag.empty()) tags_.emplace_back(tag);
}

// A write that fails may still have happened. So a file is on record before it is written, and may be
// repeated.
Result<restic::FileResponse> UploadGuard::add(const std::string& type, const std::string& name,
                                              const std::string& file) {
  MK_TRY(load_key());
  MK_ASSIGN(const Refusal refusal, type == "data"        ? admit_pack(name, file)
                                   : type == "index"     ? admit_index(name, file)
                                   : type == "snapshots" ? admit_snapshot(name, file)
                                                         : admit_lock(name, file));
  if (!refusal.empty())
    return restic::FileResponse{400, fmt::format("{}/{}: {}", type, name.substr(0, 8), refusal)};
  const auto written = store_.write(path_in(repository_, type, name), file);
  if (!written.ok() && type == "index") drop_known_ids();
  MK_TRY(written);
  if (type == "data") unindexed_.at(name).is_stored = true;
  return restic::FileResponse{200};
}

// restic trusts either copy of a blob, and takes the copies from the packs' headers when it rebuilds an
// index. A pack that exists is refused because clean_up() would delete it.
Result<UploadGuard::Refusal> UploadGuard::admit_pack(const std::string& name, const std::string& file) {
  if (unindexed_.contains(name)) return Refusal();
  if (unindexed_.size() >= kUnindexedMax) return Refusal("too many packs have no index");
  const auto blobs = key_->blobs_of(file);
  if (!blobs.ok()) return blobs.error().message();
  MK_TRY(load_known_ids());
  MK_ASSIGN(const bool is_present, store_.has(path_in(repository_, "data", name)));
  if (is_present || std::ranges::any_of(*blobs, [this](const restic::Blob& each) { return is_known(each); }))
    return Refusal("the repository already has this pack or one of its blobs");
  unindexed_[name] = {digest_of_blobs(*blobs)};
  return Refusal();
}

Result<UploadGuard::Refusal> UploadGuard::admit_index(const std::string& name, const std::string& file) {
  if (indexes_.contains(name)) return Refusal();
  std::set<std::string> packs;
  std::vector<std::uint64_t> added;
  std::size_t listing = 0;  // the sum of the hashes of the lines that restic should print
  const auto visit = [&](std::string_view id, const std::vector<restic::Blob>& blobs) -> Result<void> {
    const auto pack = unindexed_.find(std::string(id));
    if (pack == unindexed_.end() || !pack->second.is_stored || !packs.insert(pack->first).second)
      return Error(Reason::kInvalid, "it names a pack that this job has not uploaded, or has named before");
    if (pack->second.digest != digest_of_blobs(blobs))
      return Error(Reason::kInvalid, "it differs from the header of a pack");
    for (const restic::Blob& each : blobs) {
      if (is_known(each)) return Error(Reason::kInvalid, "the repository already has one of its blobs");
      added.push_back(short_id(each));
      listing += std::hash<std::string>()(salt_ + (each.is_tree ? "tree " : "data ") + hex(id_bytes(each)));
    }
    return ok();
  };
  MK_TRY(load_known_ids());
  const auto parsed = [&]() -> Result<void> {
    MK_ASSIGN(const std::string json, key_->unpack(file, kIndexTextMax));
    return restic::parse_index(json, restic::Supersedes::kRefused, visit);
  }();
  if (!parsed.ok()) return parsed.error().message();
  if (packs.empty()) return Refusal("it names no pack");
  if (indexes_.size() >= kIndexesMax || known_ids() + added.size() > kKnownIdsMax)
    return Refusal("the repository would have too many indexes or blobs");
  const auto listed = blobs_read_by_restic(name, file);
  if (!listed.ok()) return listed.error().message();
  for (const std::string_view line : split(*listed, '\n'))
    if (!line.empty()) listing -= std::hash<std::string>()(salt_ + std::string(line));
  if (listing != 0) return Refusal("restic reads other blobs in it");
  for (const std::string& pack : packs) unindexed_.erase(pack);
  indexes_.insert(name);
  std::ranges::sort(added);
  const auto middle = known_->insert(known_->end(), added.begin(), added.end());
  std::inplace_merge(known_->begin(), middle, known_->end());
  return Refusal();
}

// One index that restic cannot load fails every restore, and its decompressor refuses some frames that
// libzstd accepts. So restic reads the file first, in a repository that has nothing else.
Result<std::string> UploadGuard::blobs_read_by_restic(const std::string& name,
                                                      const std::string& index) const {
  const std::string trial = scratch_ + "/index-" + salt_;
  auto listed = [&]() -> Result<std::string> {
    MK_ASSIGN(const std::string config, store_.read(repository_ + "/config"));
    for (const char* type : {"/keys", "/index"}) MK_TRY(make_dirs(trial + type, 0700));
    MK_TRY(write_file(trial + "/config", config, 0600));
    MK_TRY(write_file(trial + "/keys/" + key_name_, key_file_, 0600));
    MK_TRY(write_file(trial + "/index/" + name, index, 0600));
    return restic::Restic({"local:" + trial, password_}, "", std::make_shared<restic::Control>())
        .inspect({"list", "blobs"});
  }();
  MK_TRY(remove_tree(trial));
  return listed;
}

// A manifest names a snapshot by eight digits, and restic refuses a prefix that two snapshots share.
Result<UploadGuard::Refusal> UploadGuard::admit_snapshot(const std::string& name, const std::string& file) {
  if (snapshots_.contains(name)) return Refusal();
  if (snapshots_.size() >= kRecordsMax) return Refusal("the job has too many snapshots");
  const auto json = key_->unpack(file, kRecordTextMax);
  const auto tags = json.ok() ? restic::parse_snapshot(*json) : json.error();
  if (!tags.ok()) return tags.error().message();
  if (*tags != tags_) return Refusal("it does not have the tags of its job");
  MK_ASSIGN(const auto present, store_.list(repository_ + "/snapshots"));
  const auto is_alike = [prefix = name.substr(0, 8)](const std::string& other) {
    return other.starts_with(prefix);
  };
  if (std::ranges::any_of(present, is_alike, &FileStore::File::name) ||
      std::ranges::any_of(snapshots_, is_alike))
    return Refusal("another snapshot begins with the same digits");
  snapshots_.insert(name);
  return Refusal();
}

Result<UploadGuard::Refusal> UploadGuard::admit_lock(const std::string& name, const std::string& file) {
  if (locks_.contains(name)) return Refusal();
  if (locks_.size() >= kRecordsMax) return Refusal("the job has too many locks");
  const auto json = key_->unpack(file, kRecordTextMax);
  const auto lock = json.ok() ? restic::parse_lock(*json) : json.error();
  if (!lock.ok()) return lock.error().message();
  if (lock->is_exclusive) return Refusal("it is exclusive");
  MK_ASSIGN(const bool is_present, store_.has(path_in(repository_, "locks", name)));
  if (is_present) return Refusal("it belongs to another program");
  locks_.insert(name);
  return Refusal();
}

// The lock of a server that was switched off while it pruned would otherwise fail the node's backups for
// good. The server's clock decides whether it has expired.
Result<restic::FileResponse> UploadGuard::remove_lock(const std::string& name) {
  const std::string path = path_in(repository_, "locks", name);
  if (!locks_.contains(name)) {
    const auto file = store_.read(path);
    if (!file.ok() && file.error().is(Reason::kNotFound)) return restic::FileResponse{404};
    MK_TRY(file);
    MK_TRY(load_key());
    const auto lock = restic::parse_lock(key_->unpack(*file, kRecordTextMax).value_or(""));
    const auto time = lock.ok() ? rt::parse_time(lock->time) : std::nullopt;
    if (!time || *time + kLockLifetime > std::chrono::system_clock::now()) return restic::FileResponse{403};
  }
  MK_TRY(store_.remove(path));
  locks_.erase(name);
  return restic::FileResponse{200};
}

// The locks go last, so that no repair indexes a pack that is about to be removed.
Result<void> UploadGuard::clean_up() {
  const auto remove_file = [this](const std::string& type, const std::string& name) {
    auto removed = store_.remove(path_in(repository_, type, name));
    return removed.ok() || removed.error().is(Reason::kNotFound) ? ok() : removed;
  };
  for (; !unindexed_.empty(); unindexed_.erase(unindexed_.begin()))
    MK_TRY(remove_file("data", unindexed_.begin()->first));
  for (; !locks_.empty(); locks_.erase(locks_.begin())) MK_TRY(remove_file("locks", *locks_.begin()));
  return ok();
}

Result<void> UploadGuard::load_key() {
  if (key_) return ok();
  MK_ASSIGN(const auto files, store_.list(repository_ + "/keys"));
  for (const FileStore::File& each : files) {
    if (!restic::is_file_id(each.name)) continue;
    key_name_ = each.name;
    MK_ASSIGN(key_file_, store_.read(path_in(repository_, "keys", each.name)));
    if (auto key = restic::MasterKey::from_key_file(key_file_, password_); key.ok()) {
      key_ = std::move(*key);
      return ok();
    }
  }
  return Error(Reason::kInternalError, "the password opens no key of the repository " + repository_);
}

Result<void> UploadGuard::load_known_ids() {
  if (known_) return ok();
  std::vector<std::uint64_t> ids;
  const auto visit = [&](std::string_view /*pack*/, const std::vector<restic::Blob>& blobs) -> Result<void> {
    if (ids.size() + blobs.size() > kKnownIdsMax) return Error(Reason::kInvalid, "there are too many blobs");
    for (const restic::Blob& each : blobs) ids.push_back(short_id(each));
    return ok();
  };
  MK_ASSIGN(const auto files, store_.list(repository_ + "/index"));
  for (const FileStore::File& each : files) {
    if (!restic::is_file_id(each.name)) continue;
    const std::string path = path_in(repository_, "index", each.name);
    MK_ASSIGN(const std::string file, store_.read(path));
    const auto json = key_->unpack(file, kIndexTextMax);
    auto parsed = json.ok() ? restic::parse_index(*json, restic::Supersedes::kIgnored, visit) : json.error();
    if (!parsed.ok()) return std::move(parsed).error().wrap("cannot read " + path);
  }
  std::ranges::sort(ids);
  known_ = std::move(ids);
  return ok();
}

std::uint64_t UploadGuard::short_id(const restic::Blob& blob) const {
  pki::Sha256 hash;
  hash.update(salt_ + (blob.is_tree ? "t" : "d"));
  hash.update(id_bytes(blob));
  return std::stoull(hash.hex().substr(0, 16), nullptr, 16);
}

bool UploadGuard::is_known(const restic::Blob& blob) const {
  return std::ranges::binary_search(*known_, short_id(blob));
}

}  // namespace mk::backup
