#include "server/prefetcher.h"

#include "mk/api/record.h"
#include "mk/pki/certificate.h"
#include "mk/rt/contain.h"
#include "mk/runtime/reference.h"
#include "pods/image_puller.h"

namespace mk::kubelet {
namespace {

constexpr std::size_t kPrefetchesMax = 16;
constexpr auto kPrefetchPatience = std::chrono::seconds(3);

}  // namespace

rt::Task<Result<void>> Prefetcher::pull(PrefetchRequest request) {
  std::vector<RegistryAuth> auths;
  for (api::Json& secret : request.secrets)
    std::ranges::move(registry_auths(api::Object(std::move(secret)), request.image),
                      std::back_inserter(auths));
  std::ranges::move(co_await node_auths(context_, api::Object(std::move(request.pod)), request.image),
                    std::back_inserter(auths));
  ImageStore& images = *context_.runtime.images;
  const auto stored = context_.verify_pull_credentials ? images.find_for_pod(request.image, auths)
                                                       : images.find(request.image);
  if (stored && request.policy != "Always") co_return ok();
  if (request.policy == "Never")
    co_return Error(Reason::kNotFound, "the node lacks it, and its pull policy is Never");
  MK_CO_TRY(co_await images.pull(request.image, std::move(auths)));
  co_return ok();
}

rt::Task<> Prefetcher::pull_into(PrefetchRequest request, std::shared_ptr<PrefetchAnswer> answer) {
  const std::string image = request.image;
  const auto pulled = co_await rt::contain("kubelet", "prefetch of " + image, pull(std::move(request)));
  const ImageInfo stored = context_.runtime.images->find(image).value_or(ImageInfo());
  *answer = {true, pulled.ok() ? "" : pulled.error().message(), stored.id};
  const std::string repository = parse_reference(image).value_or({}).name() + "@";
  for (const std::string& each : stored.digests)
    if (!stored.pinned && each.starts_with(repository)) answer->digest = each.substr(repository.size());
  pull_ended_.notify_all();
}

rt::Task<Result<void>> Prefetcher::serve(std::shared_ptr<net::Exchange> exchange) {
  const std::string& body = exchange->request().body;
  MK_CO_ASSIGN(auto request,
               api::record::parse<PrefetchRequest>(body, {limits::kNodeResponse, "prefetches"}));
  if (!request.pod.is_object() || !std::ranges::all_of(request.secrets, &api::Json::is_object))
    co_return Error(Reason::kBadRequest, "the pod and the Secrets must be objects");
  const std::string key = pki::sha256(body);
  if (!pulls_.contains(key)) {
    if (pulls_.size() >= kPrefetchesMax)
      std::erase_if(pulls_, [](const auto& each) { return each.second->is_final; });
    if (pulls_.size() >= kPrefetchesMax)
      co_return Error(Reason::kTooManyRequests, "the node pulls too many images");
    pulls_[key] = std::make_shared<PrefetchAnswer>();
    tasks_.spawn("pull an image in advance", pull_into(std::move(request), pulls_[key]));
  }
  const std::shared_ptr<PrefetchAnswer> answer = pulls_[key];
  const rt::MonoTime deadline = context_.clock.mono() + kPrefetchPatience;
  while (!answer->is_final && context_.clock.mono() < deadline)
    co_await context_.clock.wait_until(pull_ended_, deadline);
  if (answer->is_final) pulls_.erase(key);
  net::Response response(200, "application/json", api::to_json(api::record::encode(*answer)));
  (void)co_await exchange->respond(std::move(response));
  co_return ok();
}

}  // namespace mk::kubelet
