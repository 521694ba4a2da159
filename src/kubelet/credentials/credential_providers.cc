#include "credentials/credential_providers.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>

#include "mk/base/log.h"
#include "mk/rt/process.h"
#include "view/pod_view.h"

namespace mk::kubelet {
namespace {

constexpr Log kLog("kubelet");
constexpr auto kLimit = std::chrono::minutes(1);

std::string key_of(const std::string& caller, std::string_view scope) {
  return caller + "\n" + std::string(scope);
}

}  // namespace

CredentialProviders::CredentialProviders(rt::Clock& clock, rt::BlockingPool& pool, PodAccounts& accounts,
                                         std::vector<CredentialProvider> providers)
    : clock_(clock), pool_(pool), accounts_(accounts), providers_(std::move(providers)) {}

const ProvidedCredentials* CredentialProviders::remembered(const std::string& caller,
                                                           const std::string& image) const {
  const std::string_view registry = std::string_view(image).substr(0, image.find('/'));
  for (const std::string_view scope : {std::string_view(image), registry, std::string_view()}) {
    const auto found = answers_.find(key_of(caller, scope));
    if (found != answers_.end() && clock_.mono() < found->second.until) return &found->second.given;
  }
  return nullptr;
}

const ProvidedCredentials* CredentialProviders::remember(const std::string& caller,
                                                         ProvidedCredentials given) {
  const auto now = clock_.mono();
  std::erase_if(answers_, [&](const auto& each) { return each.second.until <= now; });
  auto& kept = answers_[key_of(caller, given.scope)];
  kept = Answer{std::move(given), now};
  kept.until += kept.given.keep;
  return &kept.given;
}

rt::Task<Result<CredentialProviders::Caller>> CredentialProviders::caller_for(
    const CredentialProvider& provider, api::Object pod) {
  Caller out;
  out.key = provider.program;
  if (!provider.account) co_return out;
  if (corev1::Pod(pod).spec().service_account_name().empty()) {  // a static pod
    if (provider.account->required) co_return Error(Reason::kInvalid, "the pod has no service account");
    co_return out;
  }
  MK_CO_ASSIGN(const api::Object account, co_await accounts_.account(pod));
  out.has_account = true;
  out.source = fmt::format("serviceaccount {}/{}/{}", account.ns(), account.name(), account.uid());
  out.key += "\n" + out.source;
  if (provider.account->per_pod) out.key += "\n" + std::string(pod.uid());
  const auto annotations = corev1::ServiceAccount(account).metadata().annotations();
  for (const auto& key : provider.account->required_annotations)
    if (!annotations.contains(key))
      co_return Error(Reason::kInvalid, fmt::format("service account {}/{} lacks the annotation {}",
                                                    account.ns(), account.name(), key));
  for (const auto* keys : {&provider.account->required_annotations, &provider.account->optional_annotations})
    for (const auto& key : *keys)
      if (annotations.contains(key)) out.annotations[key] = text(annotations[key]);
  out.key += api::to_json(out.annotations);
  co_return out;
}

rt::Task<Result<ProvidedCredentials>> CredentialProviders::ask(const CredentialProvider& provider,
                                                               Caller caller, std::string image,
                                                               api::Object pod) {
  api::JsonObject request{
      {"apiVersion", provider.api_version}, {"kind", "CredentialProviderRequest"}, {"image", image}};
  if (caller.has_account) {
    MK_CO_ASSIGN(const std::string token,
                 co_await accounts_.token(std::move(pod), provider.account->audience));
    request["serviceAccountToken"] = token;
    if (!caller.annotations.empty()) request["serviceAccountAnnotations"] = std::move(caller.annotations);
  }
  std::vector<std::string> words{provider.program};
  words.insert(words.end(), provider.arguments.begin(), provider.arguments.end());
  rt::Command command(std::move(words));
  command.env = rt::environment_with(provider.environment);
  command.input = api::to_json(request);
  command.timeout = kLimit;
  MK_CO_ASSIGN(const rt::ProcessResult done, co_await rt::run_process(pool_, std::move(command)));
  if (!done.success())
    co_return Error(Reason::kServiceUnavailable,
                    done.timed_out ? std::string("it timed out")
                                   : "exit " + std::to_string(done.exit_code) + ": " + done.err);
  co_return parse_provided(provider, done.out, image);
}

rt::Task<std::vector<RegistryAuth>> CredentialProviders::find(std::string image, api::Object pod) {
  std::vector<RegistryAuth> out;
  const auto failed = [&](const CredentialProvider& provider, const Error& error) {
    kLog.warn("a credential provider returned no credentials", "program", provider.program, "image", image,
              "error", error.message());
  };
  for (const auto& provider : providers_) {
    const auto asked = [&](const std::string& pattern) { return fits_image(pattern, image); };
    if (std::none_of(provider.images.begin(), provider.images.end(), asked)) continue;
    auto caller = co_await caller_for(provider, pod);
    if (!caller.ok()) {
      failed(provider, caller.error());
      continue;
    }
    const std::string key = caller->key, source = caller->source;
    const auto* known = remembered(key, image);
    if (known == nullptr) {
      auto answer = co_await ask(provider, std::move(*caller), image, pod);
      if (!answer.ok()) {
        failed(provider, answer.error());
        continue;
      }
      known = remember(key, std::move(*answer));
    }
    for (const auto& [pattern, auth] : known->auths)
      if (fits_image(pattern, image)) out.emplace_back(auth).source = source;
  }
  co_return out;
}

}  // namespace mk::kubelet
