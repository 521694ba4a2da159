#include <algorithm>
#include <atomic>

#include "images/install.h"
#include "images/layer_downloads.h"
#include "images/packed.h"
#include "images/pull_access.h"
#include "mk/base/log.h"
#include "names/runtime.h"

namespace mk::runtime {
namespace {

constexpr Log kLog("kubelet");
constexpr std::int64_t kConfigMax = limits::kImageDocument.bytes;
constexpr auto kOtherSourcePatience = std::chrono::seconds(5);
constexpr std::int64_t kAdvanceBytes = 64 << 10;  // in that time, which is about 100 kbit/s

Result<ImageConfig> fetch_config(ImageJob& job, RegistryClient& client, const Descriptor& config) {
  if (config.size > kConfigMax) return Error(Reason::kInvalid, "the image's config is larger than 8 MiB");
  MK_TRY(job.lease.claim({{"", config.digest}}));
  MK_TRY(download_blob(job, client, config));
  const std::lock_guard lock(job.parts->config_mutex);
  MK_ASSIGN(const std::string text, job.parts->blobs.read(config.digest));
  MK_ASSIGN(ImageConfig out, parse_config(text));
  MK_TRY(check_image_limits(out));
  return out;
}

Result<FetchedManifest> fetch_manifest(ImageJob& job, RegistryClient& client, const std::string& version) {
  MK_ASSIGN(FetchedManifest fetched, client.manifest(version));
  if (!job.parts->share) return fetched;
  MK_TRY(job.lease.claim({{"", fetched.digest}}));
  const BlobLocks::Held held(job, client, fetched.digest);
  if (!held.is_locked()) return pull_cancelled();
  MK_TRY(job.parts->blobs.put(fetched.digest, fetched.body, held.variant()));
  return fetched;
}

// The servers have only those platforms of an index that were pushed, so the next best one may have to do.
Result<FetchedManifest> fetch_for_platform(ImageJob& job, RegistryClient& client,
                                           std::vector<Descriptor> entries) {
  for (;;) {
    MK_ASSIGN(const Descriptor chosen, choose_platform(entries, host_platform()));
    auto fetched = fetch_manifest(job, client, chosen.digest);
    std::erase_if(entries, [&chosen](const Descriptor& each) { return each.digest == chosen.digest; });
    if (fetched.ok() || job.servers.empty() || !fetched.error().is(Reason::kNotFound) ||
        !choose_platform(entries, host_platform()).ok())
      return fetched;
  }
}

Result<StoredImage> fetch_image(ImageJob& job, RegistryClient& client, const Reference& reference) {
  ImageParts& parts = *job.parts;
  MK_ASSIGN(FetchedManifest fetched, fetch_manifest(job, client, reference.version()));
  const std::string named_digest = fetched.digest;  // of the index, if it is one: what people write after '@'
  for (int depth = 0; depth < kIndexDepthMax && is_index(fetched.body); ++depth) {
    MK_ASSIGN(auto entries, parse_index(fetched.body));
    MK_ASSIGN(fetched, fetch_for_platform(job, client, std::move(entries)));
  }
  MK_ASSIGN(const Manifest manifest, parse_manifest(std::exchange(fetched.body, {})));
  MK_ASSIGN(const ImageConfig config, fetch_config(job, client, manifest.config));
  if (config.diff_ids.size() != manifest.layers.size())
    return Error(Reason::kInvalid, "the image's manifest and config disagree about the number of layers");
  const auto chain = chain_ids(config.diff_ids);
  std::vector<LeasedLayer> leased;
  leased.reserve(chain.size());
  for (std::size_t i = 0; i < chain.size(); ++i)
    leased.push_back({LayerStore::short_name(chain[i]), manifest.layers[i].digest});
  MK_TRY(job.lease.claim(leased));
  LayerDownloads downloads(job, client, manifest, config);
  const FetchLayer fetch = [&](std::size_t i) -> Result<std::string> {
    MK_TRY(downloads.wait(i));
    return parts.blobs.path(manifest.layers[i].digest);
  };
  MK_ASSIGN(StoredImage image, install_image(job, config, manifest.config.digest, fetch));
  image.manifest = fetched.digest;
  if (reference.digest.empty()) image.info.names.push_back(reference.tagged());
  image.info.digests.push_back(reference.name() + "@" + named_digest);
  restrict_to_puller(image, reference.name(), client.used_credentials());
  return image;
}

std::vector<std::optional<RegistryAuth>> attempts_at(const Endpoint& endpoint,
                                                     const std::vector<RegistryAuth>& credentials) {
  std::vector<std::optional<RegistryAuth>> out;
  if (!endpoint.mirror) out.assign(credentials.begin(), credentials.end());
  out.insert(out.end(), endpoint.auth.begin(), endpoint.auth.end());
  out.push_back(std::nullopt);
  // The node's owner chose the mirror and can read the pod's Secrets anyway, so the mirror may see the pod's
  // credentials, as with containerd. It gets them only as a last resort, and never over a network in clear.
  if (endpoint.mirror && endpoint.is_confidential)
    out.insert(out.end(), credentials.begin(), credentials.end());
  return out;
}

// Runs `request` with one set of credentials after the other. Registries hide a repository behind 404 and
// throttle by account, so any error status after a challenge leads to the next set. The error that is
// returned is the first that is not a refusal, or else the first refusal of credentials.
Result<void> try_credentials(ImageJob& job, const Endpoint& endpoint, const Reference& reference,
                             const std::vector<RegistryAuth>& credentials,
                             const std::function<Result<void>(RegistryClient&)>& request) {
  std::optional<Error> failure;
  int failure_rank = 0;
  for (const auto& auth : attempts_at(endpoint, credentials)) {
    if (*job.stop) return pull_cancelled();
    RegistryClient client(job.transport, endpoint, auth, reference.registry);
    auto result = request(client);
    if (result.ok()) return result;
    const int rank = !result.error().is(Reason::kForbidden) ? 3 : auth ? 2 : 1;
    if (rank > failure_rank) failure = std::move(result).error();
    failure_rank = std::max(rank, failure_rank);
    if (!client.may_accept_other_credentials()) break;
  }
  return std::move(*failure);
}

Result<StoredImage> pull_from(ImageJob& job, const Endpoint& endpoint, const Reference& reference,
                              const std::vector<RegistryAuth>& credentials) {
  StoredImage image;
  const auto fetch = [&](RegistryClient& client) -> Result<void> {
    MK_ASSIGN(image, fetch_image(job, client, reference));
    return ok();
  };
  MK_TRY(try_credentials(job, endpoint, reference, credentials, fetch));
  return image;
}

// The registry decides whether these credentials may pull, and what a tag means. If it cannot be reached,
// peers give only images that are open to all pods, and only trusted peers resolve a tag.
std::optional<StoredImage> pull_from_peers(ImageJob& job, const Reference& reference,
                                           const std::vector<RegistryAuth>& credentials,
                                           const std::vector<ImagePeer>& peers) {
  Reference wanted = reference;
  const auto answer = ask_registry(job, reference, credentials);
  if (!answer.ok() && !answer.error().is(Reason::kServiceUnavailable)) return std::nullopt;
  if (answer.ok() && wanted.digest.empty()) wanted.digest = answer->digest;
  for (const ImagePeer& peer : peers) {
    if (wanted.digest.empty() && !peer.resolves_tags) continue;
    Endpoint endpoint = endpoint_of(peer, reference.name());
    if (answer.ok()) endpoint.query = "authorized=true";
    auto image = pull_from(job, endpoint, wanted, {});
    if (image.ok()) {
      if (reference.digest.empty() && !wanted.digest.empty()) image->info.names.push_back(reference.tagged());
      if (answer.ok()) restrict_to_puller(*image, reference.name(), answer->accepted);
      return std::move(*image);
    }
    kLog.debug("cannot pull an image from another node", "image", reference.str(), "node", peer.address,
               "error", image.error().message());
  }
  return std::nullopt;
}

// The first error is that of a server, and tells most.
Result<StoredImage> pull_pushed_image(ImageJob& job, const Reference& reference,
                                      std::vector<ImagePeer> peers) {
  peers.insert(peers.begin(), job.servers.begin(), job.servers.end());
  std::optional<Error> failure;
  for (const ImagePeer& peer : peers) {
    auto image = pull_from(job, endpoint_of(peer, reference.name()), reference, {});
    if (image.ok()) {
      image->info.is_pushed = true;
      return image;
    }
    if (!failure) failure = std::move(image).error();
  }
  return std::move(*failure).wrap("cannot get the pushed image from the servers");
}

}  // namespace

BlobLocks::Held::Held(ImageJob& job, const RegistryClient& source, std::string digest)
    : job_(job),
      host_(source.host()),
      source_(host_ + "/" + source.repository()),
      digest_(std::move(digest)) {
  BlobLocks& locks = job.parts->locks;
  auto deadline = std::chrono::steady_clock::now() + kOtherSourcePatience;
  std::unique_lock lock(locks.mutex_);
  for (std::int64_t seen = 0; !*job.stop; locks.free_.wait_for(lock, std::chrono::seconds(1))) {
    auto& holders = locks.holders_[digest_];
    const auto now = std::chrono::steady_clock::now();
    std::int64_t received = 0;
    for (const auto& [name, holder] : holders)
      if (holder->host_ == host_) received += holder->job_.counter.received;
    if (received >= seen + kAdvanceBytes) {
      seen = received;
      deadline = now + kOtherSourcePatience;
    }
    is_locked_ = (holders.empty() || now >= deadline) && holders.emplace(source_, this).second;
    if (is_locked_ && holders.size() > 1) variant_.append("-").append(digest_hex(sha256_digest(source_)));
    if (is_locked_) return;
  }
}

BlobLocks::Held::~Held() {
  if (!is_locked_) return;
  BlobLocks& locks = job_.parts->locks;
  const std::lock_guard lock(locks.mutex_);
  locks.holders_[digest_].erase(source_);
  if (locks.holders_[digest_].empty()) locks.holders_.erase(digest_);
  locks.free_.notify_all();
}

Result<StoredImage> install_image(ImageJob& job, const ImageConfig& config, const std::string& config_digest,
                                  const FetchLayer& fetch) {
  MK_TRY(check_image_limits(config));
  const auto chain = chain_ids(config.diff_ids);
  ImageParts& parts = *job.parts;
  std::vector<LeasedLayer> leased;
  leased.reserve(chain.size());
  for (const auto& id : chain) leased.push_back({LayerStore::short_name(id), ""});
  MK_TRY(job.lease.claim(leased));
  auto* const bytes_read = job.counter.is_unpacking ? &job.counter.received : nullptr;
  StoredImage out;
  for (std::size_t i = 0; i < chain.size(); ++i) {
    if (*job.stop) return pull_cancelled();
    if (job.verifies_layers) parts.layers.verify(chain[i], LayerCheck::kContent);
    if (!parts.layers.has(chain[i])) {
      MK_ASSIGN(std::string tar, fetch(i));
      LayerSource source(std::move(tar), bytes_read);
      source.similar = similar_layers(parts.layers, job.relatives, chain, i);
      const std::vector<std::string> below(chain.begin(), chain.begin() + static_cast<std::ptrdiff_t>(i) + 1);
      MK_TRY(parts.layers.unpack(below, config.diff_ids[i], source, job.lease.scratch_name()));
    }
    out.info.size += parts.layers.size(chain[i]);
  }
  out.info.id = config_digest;
  out.info.entrypoint = config.entrypoint;
  out.info.command = config.command;
  out.info.env = config.env;
  out.info.working_dir = config.working_dir;
  out.info.user = config.user;
  out.info.stop_signal = config.stop_signal;
  if (!config.platform.architecture.empty()) out.info.platform = platform_text(config.platform);
  out.chain = chain;
  out.volumes = config.volumes;
  return out;
}

Result<RegistryAnswer> ask_registry(ImageJob& job, const Reference& reference,
                                    const std::vector<RegistryAuth>& credentials) {
  std::optional<Error> refused;
  Error last(Reason::kServiceUnavailable, "no registry to ask");
  RegistryAnswer answer;
  const auto look_up = [&](RegistryClient& client) -> Result<void> {
    MK_ASSIGN(answer.digest, client.look_up(reference.version()));
    answer.accepted = client.used_credentials();
    return ok();
  };
  for (const auto& endpoint : job.parts->registries.endpoints(reference)) {
    auto asked = try_credentials(job, endpoint, reference, credentials, look_up);
    if (asked.ok()) return answer;
    last = std::move(asked).error();
    if (last.is(Reason::kForbidden)) refused = last;
  }
  return refused.value_or(last);
}

Result<StoredImage> pull_image(ImageJob& job, const Reference& reference,
                               const std::vector<RegistryAuth>& credentials,
                               const std::vector<ImagePeer>& peers) {
  MK_TRY(job.lease.open(job.parts->dir, reference.str()));
  job.relatives = find_relatives(job.parts->layers, job.parts->dir + "/index", [&](const StoredImage& image) {
    const auto is_in_repository = [&](const std::string& name) {
      return name.starts_with(reference.name() + "@");
    };
    return std::ranges::any_of(image.info.digests, is_in_repository);
  });
  if (!job.servers.empty()) return pull_pushed_image(job, reference, peers);
  if (!peers.empty()) {
    if (auto image = pull_from_peers(job, reference, credentials, peers)) return std::move(*image);
  }
  const auto endpoints = job.parts->registries.endpoints(reference);
  Error last(Reason::kNotFound,
             "registries.yaml lists no endpoint for it, and the default endpoint is disabled");
  // A mirror's own reason is told too: it is what the writer of registries.yaml has to mend.
  std::string mirrors;
  bool was_refused = false;
  for (const auto& endpoint : endpoints) {
    auto image = pull_from(job, endpoint, reference, credentials);
    if (image.ok()) return image;
    last = std::move(image).error();
    if (last.is(Failure::kDiskFull)) mirrors.clear();  // no other endpoint can help
    was_refused |= last.is(Reason::kForbidden);
    if (&endpoint == &endpoints.back() || *job.stop || last.is(Failure::kDiskFull)) break;
    kLog.warn("mirror failed, trying the next", "image", reference.str(), "mirror", endpoint.host, "error",
              last.message());
    mirrors += "mirror " + last.message() + "; ";
  }
  if (!mirrors.empty())
    last = Error(was_refused ? Reason::kForbidden : last.reason(), mirrors + last.message());
  return std::move(last).wrap("failed to pull image \"" + reference.str() + "\"");
}

}  // namespace mk::runtime
