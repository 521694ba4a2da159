#include "pods/image_puller.h"

#include <fmt/core.h>

#include <set>

#include "context/events.h"
#include "credentials/credential_providers.h"
#include "credentials/docker_config.h"
#include "env/environment.h"
#include "mk/api/pull_failure.h"
#include "mk/api/resource.h"
#include "mk/base/strings.h"
#include "mk/kubelet/saved_pod.h"
#include "mk/runtime/images.h"
#include "mk/runtime/reference.h"
#include "view/pod_view.h"
#include "view/static_pod.h"

namespace mk::kubelet {

namespace {

constexpr auto kTellProgress = std::chrono::seconds(30);
constexpr auto kServerPatience = std::chrono::seconds(10), kServerRetry = std::chrono::seconds(30);
// Of all pull Secrets of a pod together. A Secret has at most 1 MiB.
constexpr std::size_t kPullSecretBytesMax = 2 << 20, kPullCredentialsMax = 1000;

}  // namespace

corev1::PullPolicy pull_policy(api::Enum<corev1::PullPolicy> given) {
  using enum corev1::PullPolicy;
  return given == kAlways ? kAlways : given == kNever ? kNever : kIfNotPresent;
}

std::vector<RegistryAuth> registry_auths(const api::Object& secret, std::string_view image) {
  const auto data = object_data(with_kind(secret, true));
  const auto modern = data.find(".dockerconfigjson"), old = data.find(".dockercfg");
  const auto* content = modern != data.end() ? &modern->second : old != data.end() ? &old->second : nullptr;
  const auto reference = parse_reference(image);
  if (content == nullptr || !reference.ok()) return {};
  const auto format = modern != data.end() ? DockerConfigFormat::kConfigJson : DockerConfigFormat::kDockercfg;
  auto out = docker_config_auths(*content, format, *reference);
  for (auto& auth : out)
    auth.source = fmt::format("secret {}/{}/{}", secret.ns(), secret.name(), secret.uid());
  return out;
}

rt::Task<std::vector<RegistryAuth>> ImagePuller::credentials(api::Object pod, std::string image) {
  std::vector<RegistryAuth> out;
  std::set<std::string> seen;
  std::size_t bytes = 0;
  for (const auto ref : corev1::Pod(pod).spec().image_pull_secrets()) {
    const api::Key key(std::string(pod.ns()), std::string(ref.name()));
    if (key.name.empty()) continue;  // the API permits it, and charts render it for an unset value
    if (!seen.insert(key.name).second) continue;
    auto secret = co_await context_.client.get(api::resources::kSecrets, key);
    if (!secret.ok()) {
      context_.events.pod(pod, "Warning", "FailedToRetrieveImagePullSecret",
                          fmt::format("Unable to retrieve some image pull secrets ({}); attempting to pull "
                                      "the image may not succeed.",
                                      key.name));
      continue;
    }
    for (const auto& [name, content] : object_data(with_kind(*secret, true)))
      bytes += name.size() + content.size();
    if (bytes <= kPullSecretBytesMax)
      for (auto& auth : registry_auths(*secret, image)) out.push_back(std::move(auth));
    if (bytes <= kPullSecretBytesMax && out.size() <= kPullCredentialsMax) continue;
    out.resize(std::min(out.size(), kPullCredentialsMax));
    context_.events.pod(
        pod, "Warning", "FailedToRetrieveImagePullSecret",
        fmt::format("The image pull secrets have more than {} MiB, or more than {} credentials for one "
                    "image, so those from {} on are not used in full.",
                    kPullSecretBytesMax >> 20, kPullCredentialsMax, key.name));
    break;
  }
  for (auto& auth : co_await node_auths(context_, std::move(pod), std::move(image)))
    out.push_back(std::move(auth));
  co_return out;
}

rt::Task<std::vector<RegistryAuth>> node_auths(PodContext& context, api::Object pod, std::string image) {
  const auto reference = parse_reference(image);
  if (!reference.ok()) co_return std::vector<RegistryAuth>();
  auto out = node_docker_auths({context.options.data_dir, context.options.shown_dir}, *reference);
  if (context.credentials == nullptr) co_return out;
  for (auto& auth : co_await context.credentials->find(reference->name(), pod))
    out.push_back(std::move(auth));
  co_return out;
}

rt::Task<std::optional<ImageInfo>> ImagePuller::find_accessible(api::Object pod, std::string image) {
  ImageStore& images = *context_.runtime.images;
  if (!context_.verify_pull_credentials) co_return images.find(image);
  if (auto open = images.find_for_pod(image, {})) co_return open;
  const auto stored = images.find(image);
  if (!stored) co_return std::nullopt;
  // A pod that already runs the image restarts without its Secret, which may be out of reach with the API.
  if (const auto running = co_await context_.runtime.containers->pod(std::string(pod.uid())))
    for (const auto& container : running->containers)
      if (container.image_id == stored->id) co_return stored;
  const auto auths = co_await credentials(std::move(pod), image);
  co_return images.find_for_pod(image, auths);
}

std::set<std::string> images_named_by(corev1::Pod pod, const ImageStore& images) {
  std::set<std::string> out;
  for (const auto& container : all_containers(pod))
    for (const std::string_view name :
         {container.spec.image(), reported_status(pod.status(), container.name()).image_id()})
      if (const auto image = name.empty() ? std::nullopt : images.find(std::string(name)))
        out.insert(image->id);
  return out;
}

// A tag may have moved since, through another pod's pull. The spec may also name another image by now.
std::optional<ImageInfo> ImagePuller::find_last_run(const api::Object& pod, const std::string& container,
                                                    const std::string& image) const {
  const ImageStore& images = *context_.runtime.images;
  const auto status = reported_status(corev1::Pod(pod).status(), container);
  auto last = status.image_id().empty() ? std::nullopt : images.find(std::string(status.image_id()));
  if (!last) return std::nullopt;
  const auto named = images.find(image);
  const auto former = parse_reference(status.image());
  const bool is_same_name = former.ok() && former->str() == parse_reference(image)->str();
  return is_same_name || (named && named->id == last->id) ? last : std::nullopt;
}

ImageInfo ImagePuller::use_last_run(const api::Object& pod, const std::string& container,
                                    const std::string& image, ImageInfo last, std::string_view why) {
  context_.events.pod(
      pod, "Warning", "UsingLastImage",
      fmt::format("Starting the image that the container last ran as \"{}\", because {}", image, why),
      container);
  // The status goes on naming the image as the pod does, also if the tag has moved.
  last.names = {parse_reference(image)->str()};
  return last;
}

rt::Task<ImageAnswer> ImagePuller::ensure(api::Object pod, std::string container) {
  const auto spec = find_container_spec(pod, container);
  MK_ASSERT(spec);
  const std::string name(spec.image());
  ImageAnswer answer = co_await ensure_image(pod, name, pull_policy(spec.image_pull_policy()), container);
  // The container is started nevertheless, because binfmt_misc may have an emulator.
  if (const auto* image = std::get_if<ImageInfo>(&answer))
    if (const auto mismatch = architecture_mismatch(name, *image))
      context_.events.pod(pod, "Warning", "ImageArchitectureMismatch", "Container " + *mismatch, container);
  co_return answer;
}

rt::Task<ImageAnswer> ImagePuller::ensure_image(api::Object pod, std::string image, corev1::PullPolicy policy,
                                                std::string container) {
  const auto now = context_.clock.now();
  if (const auto reference = parse_reference(image); !reference.ok()) {
    const auto message =
        fmt::format("Failed to apply default image tag \"{}\": {}", image, reference.error().message());
    context_.events.pod(pod, "Warning", "InspectFailed", message, container);
    co_return ImageWait{{"InvalidImageName", message}, now + std::chrono::minutes(5)};
  }
  const bool is_always = policy == corev1::PullPolicy::kAlways;
  std::optional<ImageInfo> last = find_last_run(pod, container, image), present;
  const bool was_pushed = last && last->is_pushed;
  if (was_pushed) last->names = {parse_reference(image)->str()};
  // The registry is probably as unreachable as the servers, whatever the pull policy asks for.
  if (last && is_saved_pod(pod) && is_always)
    co_return use_last_run(pod, container, image, std::move(*last), "no server can be reached");
  if (last && (is_saved_pod(pod) || was_pushed) && !is_always) co_return std::move(*last);
  if (!is_always) present = co_await find_accessible(pod, image);
  if (!last || !present) {
    const auto pushed = co_await find_pushed(image);
    if (pushed.ok() && *pushed)
      co_return co_await pull(std::move(pod), std::move(container), image, **pushed);
    // A registry may have a stranger's image under a pushed name. The API itself may need a static pod.
    if (!pushed.ok() && (was_pushed || (!last && !present && !is_static(corev1::Pod(pod)))))
      co_return give_up(pod, container, image, pushed.error());
  }
  if (present) {
    context_.events.pod(
        pod, "Normal", "Pulled",
        fmt::format("Container image \"{}\" already present on machine and can be accessed by the pod",
                    image),
        container);
    co_return std::move(*present);
  }
  if (policy == corev1::PullPolicy::kNever) {
    const auto message =
        fmt::format("Container image \"{}\" is not present with pull policy of Never", image);
    context_.events.pod(pod, "Warning", "ErrImageNeverPull", message, container);
    co_return ImageWait{{"ErrImageNeverPull", message}, now + std::chrono::seconds(30)};
  }
  co_return co_await pull(std::move(pod), std::move(container), image, "");
}

// The kind is not found while the cluster has no definition of it.
rt::Task<Result<std::optional<std::string>>> ImagePuller::find_pushed(std::string image) {
  if (!context_.options.server_urls) co_return std::optional<std::string>();
  client::ListOptions options;
  options.limit = 2 * kPushedImagesMax;  // A node does not save a list that has a limit.
  Result<client::ObjectList> listed = Error(Reason::kTimeout, "they have not answered");
  if (context_.clock.mono() >= asks_again_at_) {
    auto answer = co_await rt::with_timeout(context_.clock, kServerPatience,
                                            context_.client.list(kPushedImages, "", options));
    if (answer)
      listed = std::move(*answer);
    else
      asks_again_at_ = context_.clock.mono() + kServerRetry;
  }
  if (listed.ok() || listed.error().is(Reason::kNotFound)) {
    pushed_.emplace();
    for (const api::Object& each : listed.value_or(client::ObjectList()).items)
      if (auto read = read_pushed_image(each); read.ok()) pushed_->push_back(std::move(*read));
  }
  if (pushed_) co_return resolve_pushed(*pushed_, *parse_reference(image));
  co_return Error(Reason::kServiceUnavailable,
                  "cannot ask the servers whether it is a pushed image: " + listed.error().message());
}

// The kind may not exist yet, and a node may not watch it, so this asks for the one name repeatedly.
rt::Task<bool> ImagePuller::wait_for_push(std::string image, rt::WallTime end) {
  constexpr auto kInterval = std::chrono::seconds(3);
  const auto reference = parse_reference(image);
  if (!pushed_ || !reference.ok() || !reference->digest.empty()) co_return false;
  const auto before = resolve_pushed(*pushed_, *reference);
  client::ListOptions options;
  options.limit = 1;
  options.field_selector = "metadata.name=" + pushed_object_name(pushed_name(*reference).tagged());
  for (auto left = (end - context_.clock.now()) / kInterval; left > 0; --left) {
    co_await context_.clock.sleep_for(kInterval);
    const auto listed = co_await context_.client.list(kPushedImages, "", options);
    if (!listed.ok() || listed->items.empty()) continue;
    const auto read = read_pushed_image(listed->items.front());
    if (!read.ok() || resolve_pushed({*read}, *reference) == before) continue;
    backoff_.forget(image);
    co_return true;
  }
  co_return false;
}

std::string ImagePuller::pushed_instead(const std::string& image) const {
  constexpr std::size_t kTagsShown = 3;
  const Reference wanted = pushed_name(*parse_reference(image));
  if (!pushed_ || resolve_pushed(*pushed_, wanted)) return "";
  std::vector<std::string> tags;
  for (const PushedImage& each : *pushed_)
    if (const auto other = parse_reference(each.image);
        other.ok() && other->name() == wanted.name() && tags.size() < kTagsShown)
      tags.push_back(wanted.repository.substr(wanted.repository.rfind('/') + 1) + ":" + other->tag);
  if (!tags.empty()) return fmt::format("{} only {}", api::kAboutPushedImages, join(tags, ", "));
  const bool is_bare = wanted.registry == "docker.io" && wanted.repository.starts_with("library/");
  return is_bare ? fmt::format("{} no image of this name; mk images push sends one of your own",
                               api::kAboutPushedImages)
                 : "";
}

std::vector<ImagePeer> ImagePuller::servers() const {
  constexpr std::string_view kScheme = "https://";
  std::vector<ImagePeer> out;
  for (const std::string& url : context_.options.server_urls()) {
    ImagePeer& server = out.emplace_back();
    server.address = url.substr(kScheme.size(), url.find('/', kScheme.size()) - kScheme.size());
    server.tls.ca_pem = context_.options.identity.client_ca_pem;
    server.tls.cert_pem = context_.options.client_certificate.certificate_pem;
    server.tls.key_pem = context_.options.client_certificate.key_pem;
    server.is_api_server = true;
  }
  return out;
}

rt::Task<ImageAnswer> ImagePuller::pull(api::Object pod, std::string container, std::string image,
                                        std::string pushed) {
  const auto began = context_.clock.mono();
  context_.events.pod(
      pod, "Normal", "Pulling",
      fmt::format("Pulling image \"{}\"{}", image, pushed.empty() ? "" : " from the cluster's servers"),
      container);
  ImageStore& images = *context_.runtime.images;
  std::vector<RegistryAuth> auths;
  if (pushed.empty()) auths = co_await credentials(pod, image);
  const ProgressReport report = [&](const std::string& text) {
    context_.events.pod(pod, "Normal", "Pulling", fmt::format("Pulling image \"{}\": {}", image, text),
                        container);
  };
  const auto attempt = [&] {
    return pull_with_progress(
        images, context_.clock, pushed.empty() ? image : pushed,
        pushed.empty() ? images.pull(image, auths) : images.pull_pushed(pushed, servers()), kTellProgress,
        report);
  };
  co_await context_.before_pull();
  auto pulled = co_await attempt();
  const bool lacks_room = !pulled.ok() && pulled.error().is(Failure::kDiskFull);
  if (lacks_room && co_await context_.remove_unused_images()) pulled = co_await attempt();
  if (pulled.ok()) {
    backoff_.forget(image);
    const auto ms =
        std::chrono::duration_cast<std::chrono::milliseconds>(context_.clock.mono() - began).count();
    context_.events.pod(pod, "Normal", "Pulled",
                        fmt::format("Successfully pulled image \"{}\" in {}ms. Image size: {} bytes.", image,
                                    ms, pulled->size),
                        container);
    // The node stores a pushed image without a tag, so that only the servers decide what the tag means.
    if (!pushed.empty()) pulled->names = {parse_reference(image)->str()};
    co_return std::move(*pulled);
  }
  co_return give_up(pod, container, image, pulled.error());
}

ImageAnswer ImagePuller::give_up(const api::Object& pod, const std::string& container,
                                 const std::string& image, const Error& error) {
  if (error.is(Reason::kServiceUnavailable) && !context_.options.always_pulls_images)
    if (auto last = find_last_run(pod, container, image))
      return use_last_run(pod, container, image, std::move(*last),
                          "the registry cannot be reached: " + error.message());
  const auto now = context_.clock.now();
  backoff_.next(image, now);
  const auto message =
      fmt::format("Failed to pull image \"{}\": {}{}", image, error.message(), pushed_instead(image));
  context_.events.pod(pod, "Warning", "Failed", message, container);
  context_.events.pod(pod, "Warning", "Failed", "Error: ErrImagePull", container);
  return ImageWait{{"ErrImagePull", message}, now + backoff_.delay(image)};
}

}  // namespace mk::kubelet
