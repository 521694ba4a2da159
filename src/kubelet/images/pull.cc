#include <algorithm>
#include <atomic>
#include <future>
#include <thread>

#include "images/install.h"
#include "images/packed.h"
#include "images/pull_access.h"
#include "mk/base/log.h"

namespace mk::kubelet {
namespace {

constexpr Log kLog("kubelet");
constexpr std::size_t kParallelMax = 3;
constexpr std::int64_t kConfigMax = 8 << 20;

// Downloads layers on a few threads, in order; wait(i) returns when the i-th is here.
class LayerDownloads {
 public:
  LayerDownloads(ImageParts& parts, RegistryClient& client, std::vector<Descriptor> wanted,
                 PullCounter& counter)
      : parts_(parts), client_(client), wanted_(std::move(wanted)), counter_(counter), done_(wanted_.size()) {
    counter_.received = 0;
    counter_.total = 0;
    for (const auto& layer : wanted_) counter_.total += layer.size;
    for (auto& promise : done_) waiting_.push_back(promise.get_future());
    const auto threads = std::min(kParallelMax, wanted_.size());
    for (std::size_t i = 0; i < threads; ++i) threads_.emplace_back([this] { work(); });
  }
  ~LayerDownloads() {
    next_ = wanted_.size();  // those not begun stay away
    for (auto& thread : threads_) thread.join();
  }

  // Once per layer.
  Result<void> wait(const std::string& digest) {
    for (std::size_t i = 0; i < wanted_.size(); ++i)
      if (wanted_[i].digest == digest && waiting_[i].valid()) return waiting_[i].get();
    return ok();
  }

 private:
  void work() {
    for (;;) {
      const std::size_t i = next_.fetch_add(1);
      if (i >= wanted_.size()) return;
      const BlobLocks::Held held(parts_.locks, wanted_[i].digest);
      done_[i].set_value(client_.blob(wanted_[i], parts_.blobs, counter_));
    }
  }

  ImageParts& parts_;
  RegistryClient& client_;
  std::vector<Descriptor> wanted_;
  PullCounter& counter_;
  std::vector<std::promise<Result<void>>> done_;
  std::vector<std::future<Result<void>>> waiting_;
  std::atomic<std::size_t> next_ = 0;
  std::vector<std::thread> threads_;
};

Result<std::string> fetch_config(ImageParts& parts, RegistryClient& client, const Descriptor& config,
                                 PullCounter& counter) {
  if (config.size > kConfigMax) return Error(Reason::kInvalid, "the image's config is larger than 8 MiB");
  const BlobLocks::Held held(parts.locks, config.digest);
  MK_TRY(client.blob(config, parts.blobs, counter));
  return parts.blobs.read(config.digest);
}

Result<StoredImage> fetch_image(ImageParts& parts, RegistryClient& client, const Reference& reference,
                                PullCounter& counter) {
  MK_ASSIGN(FetchedManifest fetched, client.manifest(reference.version()));
  if (parts.share) MK_TRY(parts.blobs.put(fetched.digest, fetched.body));
  const std::string named_digest = fetched.digest;  // of the index, if it is one: what people write after '@'
  if (is_index(fetched.body)) {
    MK_ASSIGN(const auto entries, parse_index(fetched.body));
    MK_ASSIGN(const Descriptor chosen, choose_platform(entries, host_platform()));
    MK_ASSIGN(fetched, client.manifest(chosen.digest));
    if (parts.share) MK_TRY(parts.blobs.put(fetched.digest, fetched.body));
  }
  MK_ASSIGN(const Manifest manifest, parse_manifest(fetched.body));
  MK_ASSIGN(const std::string config_text, fetch_config(parts, client, manifest.config, counter));
  MK_ASSIGN(const ImageConfig config, parse_config(config_text));
  if (config.diff_ids.size() != manifest.layers.size())
    return Error(Reason::kInvalid, "the image's manifest and config disagree about the number of layers");
  const auto chain = chain_ids(config.diff_ids);
  std::vector<Descriptor> missing;
  for (std::size_t i = 0; i < chain.size(); ++i) {
    const auto same = [&](const Descriptor& other) { return other.digest == manifest.layers[i].digest; };
    if (!parts.layers.has(chain[i]) && std::none_of(missing.begin(), missing.end(), same))
      missing.push_back(manifest.layers[i]);
  }
  LayerDownloads downloads(parts, client, std::move(missing), counter);
  const FetchLayer fetch = [&](std::size_t i) -> Result<std::string> {
    MK_TRY(downloads.wait(manifest.layers[i].digest));
    return parts.blobs.path(manifest.layers[i].digest);
  };
  MK_ASSIGN(StoredImage image, install_image(parts, config, manifest.config.digest, fetch));
  image.manifest = fetched.digest;
  if (reference.digest.empty()) image.info.names.push_back(reference.tagged());
  image.info.digests.push_back(reference.name() + "@" + named_digest);
  restrict_to_puller(image, reference.name(), client.used_credentials());
  return image;
}

std::vector<std::optional<RegistryAuth>> attempts_at(const Endpoint& endpoint,
                                                     const std::vector<RegistryAuth>& credentials) {
  std::vector<std::optional<RegistryAuth>> out;
  // A pod's credentials are for the registry its image names, not for whatever mirror stands in front.
  if (!endpoint.mirror) out.assign(credentials.begin(), credentials.end());
  out.insert(out.end(), endpoint.auth.begin(), endpoint.auth.end());
  out.push_back(std::nullopt);
  return out;
}

Result<StoredImage> pull_from(ImageParts& parts, const Endpoint& endpoint, const Reference& reference,
                              const std::vector<RegistryAuth>& credentials, PullCounter& counter) {
  std::optional<Error> refused;
  for (const auto& auth : attempts_at(endpoint, credentials)) {
    RegistryClient client(parts.transport, endpoint, auth, reference.registry);
    auto image = fetch_image(parts, client, reference, counter);
    if (image.ok() || !image.error().is(Reason::kForbidden)) return image;
    if (!refused) refused = std::move(image).error();
  }
  return std::move(*refused);
}

// The registry decides whether these credentials may pull, and what a tag means. If it cannot be reached,
// peers give only images that are open to all pods, and only trusted peers resolve a tag.
std::optional<StoredImage> pull_from_peers(ImageParts& parts, const Reference& reference,
                                           const std::vector<RegistryAuth>& credentials,
                                           const std::vector<ImagePeer>& peers, PullCounter& counter) {
  Reference wanted = reference;
  const auto answer = ask_registry(parts, reference, credentials);
  if (!answer.ok() && !answer.error().is(Reason::kServiceUnavailable)) return std::nullopt;
  if (answer.ok() && wanted.digest.empty()) {
    if (answer->digest.empty()) return std::nullopt;
    wanted.digest = answer->digest;
  }
  for (const ImagePeer& peer : peers) {
    if (wanted.digest.empty() && !peer.resolves_tags) continue;
    Endpoint endpoint;
    endpoint.base = "https://" + peer.address + "/v2";
    endpoint.host = peer.address;
    endpoint.repository = reference.name();
    endpoint.tls = peer.tls;
    if (answer.ok()) endpoint.query = "authorized=true";
    auto image = pull_from(parts, endpoint, wanted, {}, counter);
    if (image.ok()) {
      if (reference.digest.empty() && !wanted.digest.empty()) image->info.names.push_back(reference.tagged());
      if (answer.ok()) restrict_to_puller(*image, reference.name(), answer->accepted);
      return std::move(*image);
    }
    kLog.debug("another node does not give an image", "image", reference.str(), "node", peer.address, "error",
               image.error().message());
  }
  return std::nullopt;
}

}  // namespace

BlobLocks::Held::Held(BlobLocks& locks, std::string digest) : locks_(locks), digest_(std::move(digest)) {
  std::unique_lock lock(locks_.mutex_);
  locks_.free_.wait(lock, [&] { return locks_.held_.insert(digest_).second; });
}

BlobLocks::Held::~Held() {
  const std::lock_guard lock(locks_.mutex_);
  locks_.held_.erase(digest_);
  locks_.free_.notify_all();
}

Result<StoredImage> install_image(ImageParts& parts, const ImageConfig& config,
                                  const std::string& config_digest, const FetchLayer& fetch) {
  const auto chain = chain_ids(config.diff_ids);
  StoredImage out;
  for (std::size_t i = 0; i < chain.size(); ++i) {
    if (!parts.layers.has(chain[i])) {
      MK_ASSIGN(const std::string tar, fetch(i));
      const std::vector<std::string> below(chain.begin(), chain.begin() + static_cast<std::ptrdiff_t>(i) + 1);
      MK_TRY(parts.layers.unpack(below, config.diff_ids[i], tar));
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
  out.chain = chain;
  out.volumes = config.volumes;
  return out;
}

Result<RegistryAnswer> ask_registry(ImageParts& parts, const Reference& reference,
                                    const std::vector<RegistryAuth>& credentials) {
  std::optional<Error> refused;
  Error last(Reason::kServiceUnavailable, "no registry to ask");
  for (const auto& endpoint : parts.registries.endpoints(reference)) {
    for (const auto& auth : attempts_at(endpoint, credentials)) {
      RegistryClient client(parts.transport, endpoint, auth, reference.registry);
      auto digest = client.look_up(reference.version());
      if (digest.ok()) return RegistryAnswer{std::move(*digest), client.used_credentials()};
      last = std::move(digest).error();
      if (!last.is(Reason::kForbidden)) break;  // other credentials would not help
      refused = last;
    }
  }
  return refused.value_or(last);
}

Result<StoredImage> pull_image(ImageParts& parts, const Reference& reference,
                               const std::vector<RegistryAuth>& credentials,
                               const std::vector<ImagePeer>& peers, PullCounter& counter) {
  if (!peers.empty()) {
    if (auto image = pull_from_peers(parts, reference, credentials, peers, counter)) return std::move(*image);
  }
  const auto endpoints = parts.registries.endpoints(reference);
  Error last(Reason::kNotFound,
             "registries.yaml lists no endpoint for it, and the default endpoint is disabled");
  // A mirror's own reason is told too: it is what the writer of registries.yaml has to mend.
  std::string mirrors;
  for (const auto& endpoint : endpoints) {
    auto image = pull_from(parts, endpoint, reference, credentials, counter);
    if (image.ok()) return image;
    last = std::move(image).error();
    if (&endpoint == &endpoints.back()) break;
    kLog.warn("mirror failed, asking the next", "image", reference.str(), "mirror", endpoint.host, "error",
              last.message());
    mirrors += "mirror " + last.message() + "; ";
  }
  if (!mirrors.empty()) last = Error(last.reason(), mirrors + last.message());
  return std::move(last).wrap("failed to pull image \"" + reference.str() + "\"");
}

}  // namespace mk::kubelet
