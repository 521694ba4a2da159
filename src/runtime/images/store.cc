#include "images/store.h"

#include "images/packed.h"
#include "images/pull_access.h"
#include "images/rootfs.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/host/fs.h"
#include "mk/rt/contain.h"
#include "mk/runtime/images.h"
#include "names/runtime.h"

namespace mk::runtime {
namespace {

constexpr Log kLog("kubelet");
constexpr std::size_t kDownloadsMax = 16, kChecksMax = 64, kDiskThreadsMax = 8;

std::vector<std::string> names_of(const Reference& reference) {
  std::vector<std::string> out;
  if (!reference.tagged().empty()) out.push_back(reference.tagged());
  if (!reference.digest.empty()) out.push_back(reference.name() + "@" + reference.digest);
  return out;
}

std::optional<PullProgress> progress_of(const std::shared_ptr<ImageJob>& job) {
  if (!job || job->counter.total <= 0) return std::nullopt;
  const std::int64_t total = job->counter.total;
  return PullProgress{std::min<std::int64_t>(job->counter.received, total), total, job->counter.is_unpacking};
}

}  // namespace

LocalImages::LocalImages(rt::Loop& loop, const std::string& data_dir, Registries registries,
                         net::CurlLimits limits, bool share)
    : parts_(std::make_shared<ImageParts>(data_dir, std::move(registries), limits, share)),
      index_(data_dir + "/images/index"),
      group_(loop.executor()),
      downloads_(kDownloadsMax),
      checks_(kChecksMax),
      disk_work_(kDiskThreadsMax) {}

LocalImages::~LocalImages() {
  *stop_verifying_ = true;
  for (const auto& [key, pull] : pulls_) *pull->job->stop = true;
}

Result<void> LocalImages::open() {
  MK_TRY(parts_->blobs.prepare());
  MK_TRY(parts_->layers.prepare());
  return index_.load();
}

const StoredImage* LocalImages::lookup(const std::string& reference) const {
  index_.refresh();
  if (const auto* image = index_.by_id(reference)) return image;
  const auto parsed = parse_reference(reference);
  if (!parsed.ok()) return nullptr;
  const auto* image =
      index_.by_name(parsed->digest.empty() ? parsed->tagged() : parsed->name() + "@" + parsed->digest);
  if (image == nullptr) return nullptr;
  for (const auto& id : image->chain)  // a damaged store is repaired by the next pull
    if (!parts_->layers.has(id)) return nullptr;
  return image;
}

std::optional<ImageInfo> LocalImages::find(const std::string& reference) const {
  const auto* image = lookup(reference);
  if (image == nullptr) return std::nullopt;
  return image->info;
}

std::optional<ImageInfo> LocalImages::find_for_pod(const std::string& reference,
                                                   const std::vector<RegistryAuth>& credentials) {
  const auto* stored = lookup(reference);
  if (stored == nullptr) return std::nullopt;
  const std::string repository = stored->info.id == reference ? "" : parse_reference(reference)->name();
  if (!may_use_image(*stored, repository, credentials)) return std::nullopt;
  StoredImage image = *stored;
  if (extend_pull_access(image, repository, credentials))
    if (const auto saved = index_.add(image); !saved.ok())
      kLog.warn("cannot record a pull secret of an image", "image", reference, "error",
                saved.error().message());
  return image.info;
}

std::vector<ImageInfo> LocalImages::list() const {
  index_.refresh();
  std::vector<ImageInfo> out;
  for (const auto& [id, image] : index_.all()) out.push_back(image.info);
  return out;
}

std::optional<std::vector<std::string>> LocalImages::layer_folders(const std::string& id) const {
  const auto* image = index_.by_id(id);
  if (image == nullptr) return std::nullopt;
  std::vector<std::string> out;
  for (auto layer = image->chain.rbegin(); layer != image->chain.rend(); ++layer)
    out.push_back(LayerStore::short_name(*layer) + "/diff");
  return out;
}

std::vector<std::string> LocalImages::volumes(const std::string& id) const {
  const auto* image = index_.by_id(id);
  if (image != nullptr && image->volumes) return *image->volumes;
  const auto text = parts_->blobs.read(id);
  if (!text.ok()) return {};
  auto config = parse_config(*text);
  return config.ok() ? std::move(config->volumes) : std::vector<std::string>();
}

std::vector<std::string> LocalImages::health_check(const std::string& id) const {
  auto config = parse_config(parts_->blobs.read(id).value_or(""));
  return config.ok() ? std::move(config->health_check) : std::vector<std::string>();
}

Result<PackedFile> LocalImages::packed_manifest(const std::string& name, const std::string& version,
                                                bool authorized) const {
  const bool by_digest = valid_digest(version);
  const auto* image = lookup(name + (by_digest ? "@" : ":") + version);
  if (image != nullptr && parts_->share &&
      (authorized || image->pullers.empty() || is_open_to_all(*image, name))) {
    // Under a tag, what the image was pulled by: a list for several processors, if it was one.
    for (const std::string& digest :
         by_digest ? std::vector<std::string>{version} : manifests_of(*image, name)) {
      if (parts_->blobs.has(digest)) return packed_file(parts_->blobs, digest);
    }
  }
  return Error(Reason::kNotFound, name + ":" + version + " is not on this node");
}

Result<PackedFile> LocalImages::packed_blob(const std::string& digest) const {
  if (!parts_->share || !valid_digest(digest) || !parts_->blobs.has(digest))
    return Error(Reason::kNotFound, digest + " is not on this node");
  return PackedFile{parts_->blobs.path(digest), digest, "application/octet-stream"};
}

rt::Task<Result<void>> LocalImages::sweep(UnfinishedPulls which) {
  auto work = [parts = parts_, which] {
    auto swept = sweep_store(*parts, which);
    if (!swept.ok()) kLog.warn("cannot delete unused image layers", "error", swept.error().message());
    return swept;
  };
  co_return co_await disk_work_.run(std::move(work));
}

rt::Task<> LocalImages::discard(UnfinishedPulls which) {
  if (which == UnfinishedPulls::kAll || has_leases(parts_->dir)) (void)co_await sweep(which);
}

rt::Task<std::optional<StoredImage>> LocalImages::confirm(std::shared_ptr<ImageJob> job, Reference reference,
                                                          std::vector<RegistryAuth> credentials) {
  if (!job->servers.empty() || lookup(reference.str()) == nullptr) co_return std::nullopt;
  auto ask = [job, reference, credentials] { return ask_registry(*job, reference, credentials); };
  const auto answer = co_await checks_.run(std::move(ask));
  const auto* stored = lookup(reference.str());
  if (stored == nullptr) co_return std::nullopt;
  const std::string repository = reference.name();
  if (!answer.ok()) {
    // A digest's content cannot change, so a pod that has access need not wait for the registry's return.
    const bool refused = answer.error().is(Reason::kForbidden) || answer.error().is(Reason::kNotFound);
    const bool usable =
        !refused && !reference.digest.empty() && may_use_image(*stored, repository, credentials);
    co_return usable ? std::optional(*stored) : std::nullopt;
  }
  const auto& digests = stored->info.digests;
  const std::string name = repository + "@" + (reference.digest.empty() ? answer->digest : reference.digest);
  if (std::find(digests.begin(), digests.end(), name) == digests.end()) co_return std::nullopt;
  StoredImage out = *stored;
  out.pullers.erase(repository);
  restrict_to_puller(out, repository, answer->accepted);
  merge_pull_access(out, *stored);
  co_return out;
}

rt::Task<Result<ImageInfo>> LocalImages::fetch(std::shared_ptr<ImageJob> job, Reference reference,
                                               std::vector<RegistryAuth> credentials) {
  if (const auto confirmed = co_await confirm(job, reference, credentials)) {
    const auto* stored = index_.by_id(confirmed->info.id);
    if (stored != nullptr && stored->pullers != confirmed->pullers) MK_CO_TRY(index_.add(*confirmed));
    co_return confirmed->info;
  }
  std::vector<ImagePeer> others;
  if (peers) others = peers(names_of(reference));
  auto work = [job, reference, credentials = std::move(credentials), others = std::move(others)] {
    return pull_image(*job, reference, credentials, others);
  };
  auto image = co_await downloads_.run(std::move(work));
  if (!image.ok()) co_return std::move(image).error();
  const std::string id = image->info.id;
  index_.refresh();
  MK_CO_TRY(index_.add(std::move(*image)));
  job->lease.finish();
  kLog.info("image pulled", "image", reference.str(), "id", id);
  co_return index_.by_id(id)->info;
}

rt::Task<> LocalImages::run_pull(std::string key, std::shared_ptr<Pull> pull, Reference reference,
                                 std::vector<RegistryAuth> credentials) {
  const std::string unit = "image " + reference.str();
  auto result =
      co_await rt::contain("kubelet", unit, fetch(pull->job, std::move(reference), std::move(credentials)));
  if (const auto entry = pulls_.find(key); entry != pulls_.end() && entry->second == pull)
    pulls_.erase(entry);
  pull->job->lease.release();
  pull->job.reset();
  pull->result.emplace(std::move(result));
  pull->changed.notify_all();
  co_await discard(UnfinishedPulls::kExpired);  // deletes the blobs that have been unpacked
}

rt::Task<Result<ImageInfo>> LocalImages::pull(std::string reference, std::vector<RegistryAuth> credentials) {
  return join_pull(std::move(reference), std::move(credentials), {});
}

rt::Task<Result<ImageInfo>> LocalImages::pull_pushed(std::string reference, std::vector<ImagePeer> servers) {
  MK_ASSERT(!servers.empty());
  if (const StoredImage* stored = lookup(reference); stored != nullptr && stored->info.is_pushed)
    co_return stored->info;
  co_return co_await join_pull(std::move(reference), {}, std::move(servers));
}

rt::Task<Result<ImageInfo>> LocalImages::join_pull(std::string reference,
                                                   std::vector<RegistryAuth> credentials,
                                                   std::vector<ImagePeer> servers) {
  MK_CO_ASSIGN(const Reference parsed, parse_reference(reference));
  // Only who shows the same credentials may share a pull.
  std::string key = parsed.str() + (servers.empty() ? "" : "\npushed");
  for (const auto& auth : credentials)
    key += "\n" + auth.username + "\n" + auth.password + "\n" + auth.identity_token + "\n" + auth.source;
  auto& entry = pulls_[key];
  const bool is_new = !entry || *entry->job->stop;
  if (is_new) {
    entry = std::make_shared<Pull>();
    entry->job = std::make_shared<ImageJob>(parts_);
    entry->job->servers = std::move(servers);
  }
  // The destructor also runs when this task is cancelled.
  struct Caller {
    explicit Caller(std::shared_ptr<Pull> of) : pull(std::move(of)) { ++pull->callers; }
    ~Caller() {
      if (--pull->callers == 0 && pull->job) *pull->job->stop = true;
    }
    Caller(const Caller&) = delete;
    std::shared_ptr<Pull> pull;
  } const caller(entry);
  if (is_new) group_.spawn("image pull", run_pull(key, caller.pull, parsed, std::move(credentials)));
  while (!caller.pull->result) co_await caller.pull->changed.wait();
  co_return *caller.pull->result;
}

std::optional<PullProgress> LocalImages::progress(const std::string& reference) const {
  if (const auto found = imports_.find(reference); found != imports_.end())
    return progress_of(found->second.lock());
  const auto parsed = parse_reference(reference);
  if (!parsed.ok()) return std::nullopt;
  const std::string name = parsed->str();
  for (auto it = pulls_.lower_bound(name); it != pulls_.end() && it->first.starts_with(name); ++it) {
    const bool same = it->first.size() == name.size() || it->first[name.size()] == '\n';
    if (const auto progress = progress_of(it->second->job); same && progress) return progress;
  }
  return std::nullopt;
}

rt::Task<Result<std::vector<ImageInfo>>> LocalImages::import(std::string path, std::string name) {
  const auto job = std::make_shared<ImageJob>(parts_);
  job->verifies_layers = true;
  imports_[path] = job;
  auto work = [job, path, name] { return import_images(*job, path, name); };
  auto images = co_await disk_work_.run(std::move(work));
  imports_.erase(path);
  std::vector<ImageInfo> out;
  Result<void> added;
  index_.refresh();
  if (images.ok()) {
    for (auto& image : *images) {
      const std::string id = image.info.id;
      if (added = index_.add(std::move(image)); !added.ok()) break;
      out.push_back(index_.by_id(id)->info);
    }
  }
  job->lease.finish();
  job->lease.release();
  co_await discard(UnfinishedPulls::kExpired);
  if (!images.ok()) co_return std::move(images).error();
  if (!added.ok()) co_return std::move(added).error();
  co_return out;
}

rt::Task<Result<void>> LocalImages::remove(std::string id) {
  const auto* image = lookup(id);
  if (image == nullptr) co_return ok();
  const std::string found = image->info.id;
  if (in_use && in_use(found))
    co_return Error(Reason::kConflict, "image " + found + " is used by a container");
  if (is_needed_by_pod && is_needed_by_pod(found))
    co_return Error(Reason::kConflict, "image " + found + " is used by a pod");
  MK_CO_TRY(index_.remove(found));
  co_return co_await sweep(UnfinishedPulls::kExpired);
}

rt::Task<Result<void>> LocalImages::mount(std::string id, std::string path, std::int64_t first_user) {
  const auto layers = layer_folders(id);
  if (!layers) co_return Error(Reason::kNotFound, "image " + id + " is not on this node");
  auto work = [folder = layers_dir(), layers = *layers, path, first_user,
               label = mount_label_]() -> Result<void> {
    MK_TRY(make_dirs(path));
    return mount_layers(path, folder, layers, first_user, label);
  };
  co_return co_await disk_work_.run(std::move(work));
}

std::string sharing_mark(const std::string& data_dir) {
  return data_dir + "/images/shared";
}

Result<std::unique_ptr<ImageStore>> open_image_store(rt::Loop& loop, const NodeRuntimeOptions& options) {
  MK_ASSIGN(Registries registries, Registries::load(options.registries_yaml));
  if (options.disable_default_registry_endpoint) registries.disable_default_endpoint();
  const bool share = options.share_images || file_exists(sharing_mark(options.data_dir));
  auto images =
      std::make_unique<LocalImages>(loop, options.data_dir, std::move(registries), kPullLimits, share);
  MK_TRY(images->open());
  return std::unique_ptr<ImageStore>(std::move(images));
}

}  // namespace mk::runtime
