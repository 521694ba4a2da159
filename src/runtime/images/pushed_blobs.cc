#include "mk/runtime/pushed_blobs.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <set>

#include "images/packed.h"
#include "images/registry_client.h"
#include "mk/base/disk_space.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/sys.h"
#include "names/runtime.h"

namespace mk::runtime {
namespace {

constexpr std::size_t kOpenUploadsMax = 16;
constexpr std::int64_t kPushedBlobMax = std::int64_t{256} << 30;

// -1: the file does not exist.
std::int64_t size_of_file(const std::string& path) {
  struct stat info {};
  return sys::stat(path, &info) == 0 ? info.st_size : -1;
}

Result<void> check_pushed_blob(const PushedBlob& blob) {
  if (valid_digest(blob.digest) && blob.size >= 0 && blob.size <= kPushedBlobMax) return ok();
  return Error(Reason::kInvalid, "a blob needs a sha256 digest, and a size of at most 256 GiB");
}

Error lacks_blob(const std::string& digest) {
  return Error(Reason::kNotFound, "this server lacks the blob " + digest);
}

// Repeating the request does not help, so the client gets 413.
Result<void> as_too_large(const Result<void>& fits) {
  return fits.ok() ? ok() : Error(Reason::kRequestEntityTooLarge, fits.error().message());
}

}  // namespace

PushedBlobs::PushedBlobs(std::string directory) : directory_(std::move(directory)) {}

PushedBlobs::~PushedBlobs() = default;

std::string PushedBlobs::path(const std::string& digest) const {
  return BlobStore(directory_).path(digest);
}

Result<std::vector<std::int64_t>> PushedBlobs::reserve(const std::vector<PushedBlob>& blobs,
                                                       rt::MonoTime now) {
  BlobStore store(directory_);
  MK_TRY(make_dirs(directory_, 0700));
  MK_TRY(store.prepare());
  std::vector<std::int64_t> out;
  std::int64_t missing = 0;
  for (const PushedBlob& blob : blobs) {
    MK_TRY(check_pushed_blob(blob));
    times_[blob.digest].claimed = now;
    verify(blob.digest, now - std::chrono::hours(1), now);  // so that a push repairs a damaged blob
    if (blob.digest == sha256_digest("")) MK_TRY(store.put(blob.digest, ""));  // It has no piece to send.
    if (store.has(blob.digest)) {
      out.push_back(blob.size);
      continue;
    }
    // Only the last byte completes a blob, so a partial file of the whole size is sent again.
    const std::int64_t partial = size_of_file(store.partial_path(blob.digest));
    out.push_back(partial > 0 && partial < blob.size ? partial : 0);
    missing += blob.size - out.back();
  }
  if (missing > 0) MK_TRY(as_too_large(room_at(directory_, Reserve::kTrash).check("the image", missing)));
  return out;
}

Result<void> PushedBlobs::append(const PushedBlob& blob, std::int64_t offset, std::string_view bytes) {
  MK_TRY(check_pushed_blob(blob));
  const BlobStore store(directory_);
  if (store.has(blob.digest)) return ok();
  if (offset < 0 || offset > blob.size - std::ssize(bytes))
    return Error(Reason::kInvalid, "the piece lies outside its blob");
  DiskGrant room(directory_, Reserve::kTrash, "the image");
  MK_TRY(as_too_large(room.request(std::ssize(bytes))));
  // An upload returns to the map only after a success, so that its hash always matches its file.
  Upload upload = std::move(uploads_[blob.digest]);
  uploads_.erase(blob.digest);
  if (!upload.writer) {
    if (offset == 0) sys::unlink(store.partial_path(blob.digest));
    upload = {std::make_unique<BlobWriter>(store.writer(blob.digest)), true};
    MK_TRY(upload.writer->open());
  }
  if (offset == 0) {
    MK_TRY(upload.writer->restart());
    upload.is_resumed = false;
  }
  const bool fits = upload.writer->size() == offset;
  if (fits) MK_TRY(upload.writer->write(bytes));
  if (!fits || upload.writer->size() < blob.size) {
    if (uploads_.size() >= kOpenUploadsMax) uploads_.erase(uploads_.begin());
    uploads_[blob.digest] = std::move(upload);
    return fits ? ok() : Error(Reason::kConflict, "the server has another part of the blob");
  }
  auto committed = upload.writer->commit();
  if (committed.ok()) times_[blob.digest].verified = times_[blob.digest].claimed;
  if (committed.ok() || !committed.error().is(Reason::kInvalid)) return committed;
  // A power cut may have damaged the partial file.
  if (upload.is_resumed) return Error(Reason::kConflict, "the earlier part of the blob was damaged");
  return Error(Reason::kInvalid, "the blob " + blob.digest + " of the archive is damaged");
}

Result<void> PushedBlobs::fetch(const PushedBlob& blob, const std::vector<ImagePeer>& servers,
                                std::shared_ptr<std::atomic<bool>> stop, rt::MonoTime now) {
  MK_TRY(check_pushed_blob(blob));
  times_[blob.digest].claimed = now;
  const BlobStore store(directory_);
  if (store.has(blob.digest)) return ok();
  MK_ASSIGN(const auto present, reserve({blob}, now));
  DiskGrant room(directory_, Reserve::kTrash, "the image");
  MK_TRY(as_too_large(room.request(blob.size - present.front())));
  uploads_.erase(blob.digest);
  const net::Curl transport({limits::kRegistryResponse, "other servers"}, {}, std::move(stop));
  Descriptor wanted;
  wanted.digest = blob.digest;
  wanted.size = blob.size;
  Result<void> fetched = lacks_blob(blob.digest);
  for (const ImagePeer& server : servers) {
    PullCounter counter;
    fetched = RegistryClient(transport, endpoint_of(server, "pushed"), std::nullopt, "")
                  .blob(wanted, store, counter);
    if (fetched.ok()) break;
  }
  return fetched;
}

Result<std::vector<PushedBlob>> PushedBlobs::parts_of(const std::vector<std::string>& manifests) const {
  MK_TRY(check_manifest_digests(manifests));
  const BlobStore store(directory_);
  std::map<std::string, std::int64_t> sizes;
  for (const std::string& digest : manifests) {
    const auto text = store.read(digest);
    if (!text.ok() && !text.error().is(Reason::kNotFound)) return text.error();
    if (!text.ok() || sha256_digest(*text) != digest) return lacks_blob(digest);
    sizes[digest] = std::ssize(*text);
    if (is_index(*text)) continue;
    MK_ASSIGN(const Manifest manifest, parse_manifest(*text));
    sizes[manifest.config.digest] = manifest.config.size;
    for (const Descriptor& layer : manifest.layers) sizes[layer.digest] = layer.size;
  }
  std::vector<PushedBlob> out;
  out.reserve(sizes.size());
  for (const auto& [digest, size] : sizes) out.push_back({digest, size});
  return out;
}

Result<PushedImage> PushedBlobs::examine(const std::vector<std::string>& manifests, rt::MonoTime now) {
  MK_ASSIGN(const auto parts, parts_of(manifests));
  const BlobStore store(directory_);
  PushedImage out{{.manifests = manifests}};
  for (const PushedBlob& part : parts) {
    times_[part.digest].claimed = now;
    const std::int64_t size = size_of_file(path(part.digest));
    if (size < 0) return lacks_blob(part.digest);
    if (part.size > 0 && size != part.size)
      return Error(Reason::kInvalid, "the blob " + part.digest + " does not have the size in its manifest");
    out.bytes += size;
  }
  for (const std::string& digest : manifests) {
    MK_ASSIGN(const std::string text, store.read(digest));
    if (is_index(text)) continue;
    MK_ASSIGN(const Manifest manifest, parse_manifest(text));
    MK_ASSIGN(const std::string config_text, store.read(manifest.config.digest));
    MK_ASSIGN(const ImageConfig config, parse_config(config_text));
    out.platforms.push_back(config.platform.architecture.empty() ? "" : platform_text(config.platform));
  }
  if (out.platforms.empty()) return Error(Reason::kInvalid, "the index has no image");
  MK_TRY(sync_directory(directory_ + "/blobs/sha256"));
  return out;
}

void PushedBlobs::verify(const std::string& digest, rt::MonoTime since, rt::MonoTime now) {
  if (const auto known = times_.find(digest); known != times_.end() && known->second.verified >= since)
    return;
  const auto read = read_layer(path(digest));
  if (!read.ok()) return;
  if (read->digest == digest) {
    times_[digest].verified = now;
    return;
  }
  Log("node").warn("a blob of a pushed image is damaged, and is deleted", "digest", digest);
  times_[digest].verified.reset();
  BlobStore(directory_).remove(digest);
}

void PushedBlobs::sweep(const std::vector<PushedImage>& images, bool needs_room, rt::MonoTime now) {
  std::set<std::string> used;
  for (const PushedImage& image : images) {
    const auto parts = parts_of(image.manifests);
    if (!parts.ok()) return;
    for (const PushedBlob& part : *parts) used.insert(part.digest);
  }
  needs_room = needs_room || !room_at(directory_, Reserve::kTrash).keeps_reserve();
  const auto is_claimed = [now](const Times& times) { return times.claimed >= now - kClaim; };
  std::set<std::string> kept;
  for (const std::string& directory : {directory_ + "/blobs/sha256/", directory_ + "/partial/"})
    for (const std::string& name : names_in(directory)) {
      const std::string digest = "sha256:" + name;
      if (!valid_digest(digest)) continue;
      Times& times = times_[digest];
      const bool is_needed = used.contains(digest) || is_claimed(times);
      times.unused_since = is_needed ? std::nullopt : std::optional(times.unused_since.value_or(now));
      if (is_needed || (!needs_room && times.unused_since > now - kUnusedLifetime)) {
        kept.insert(digest);
      } else {
        uploads_.erase(digest);
        sys::unlink(directory + name);
      }
    }
  std::erase_if(times_,
                [&](const auto& each) { return !kept.contains(each.first) && !is_claimed(each.second); });
}

}  // namespace mk::runtime
