#include "context/pod_token.h"

#include "mk/api/editors/authenticationv1.h"
#include "mk/api/resource.h"
#include "view/owned.h"

namespace mk::kubelet {

rt::Task<Result<PodToken>> request_pod_token(Context& context, api::Object pod, std::string audience,
                                             std::int64_t seconds) {
  api::Draft<api::authenticationv1::TokenRequest> request;
  request.set_kind();
  request.spec().audiences().clear();
  if (!audience.empty()) request.spec().audiences().append().set(audience);
  request.spec().expiration_seconds().set(seconds);
  const auto bound = request.spec().bound_object_ref();
  bound.kind().set(corev1::Pod::kKind);
  bound.api_version().set(corev1::Pod::kApiVersion);
  bound.name().set(pod.name());
  bound.uid().set(pod.uid());
  const api::Key account(std::string(pod.ns()), std::string(service_account_of(pod)));
  MK_CO_ASSIGN(const api::Object answer,
               co_await context.client.create_subresource(api::resources::kServiceAccounts, account, "token",
                                                          request.finish()));
  const auto status = api::authenticationv1::TokenRequest(answer).status();
  co_return PodToken(
      status.token(), status.expiration_timestamp(),
      api::authenticationv1::TokenRequest(answer).spec().expiration_seconds().value_or(seconds));
}

}  // namespace mk::kubelet
