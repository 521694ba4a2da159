#include "credentials/api_accounts.h"

#include "context/pod_token.h"
#include "mk/api/resource.h"

namespace mk::kubelet {
namespace {

constexpr std::int64_t kTokenSeconds = 3600;

}  // namespace

rt::Task<Result<api::Object>> ApiAccounts::account(api::Object pod) {
  const api::Key key(std::string(pod.ns()), std::string(corev1::Pod(pod).spec().service_account_name()));
  co_return co_await context_.client.get(api::resources::kServiceAccounts, key);
}

rt::Task<Result<std::string>> ApiAccounts::token(api::Object pod, std::string audience) {
  MK_CO_ASSIGN(const PodToken token,
               co_await request_pod_token(context_, std::move(pod), std::move(audience), kTokenSeconds));
  co_return token.value;
}

}  // namespace mk::kubelet
