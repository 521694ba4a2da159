#include "certificates/certificate_controllers.h"

#include "certificates/signers.h"
#include "kit/objects.h"
#include "mk/api/editors/authorizationv1.h"
#include "mk/api/editors/certificatesv1.h"
#include "mk/base/strings.h"

namespace mk::controller {

namespace authorizationv1 = api::authorizationv1;
namespace certificatesv1 = api::certificatesv1;

using api::Object;
using certificates::Decision;

namespace {

const api::Gvr kRequests{"certificates.k8s.io", "v1", "certificatesigningrequests"},
    kReviews{"authorization.k8s.io", "v1", "subjectaccessreviews"};

void add_condition(api::Editor<certificates::Request> csr, certificatesv1::RequestConditionType type,
                   std::string_view reason, std::string_view message, rt::WallTime now) {
  const auto condition = csr.status().conditions().append();
  condition.type().set(type);
  condition.status().set(corev1::ConditionStatus::kTrue);
  condition.reason().set(reason);
  condition.message().set(message);
  condition.last_update_time().set(rt::format_time(now));
  condition.last_transition_time().set(rt::format_time(now));
}

Object access_review(certificates::Request csr, const std::string& subresource) {
  api::Draft<authorizationv1::SubjectAccessReview> review;
  review.set_kind();
  const auto spec = review.spec();
  spec.user().set(csr.spec().username());
  spec.uid().set(csr.spec().uid());
  spec.groups().set(csr.spec().groups());
  spec.extra().set(csr.spec().extra());
  const auto attributes = spec.resource_attributes();
  attributes.group().set(kRequests.group);
  attributes.resource().set(kRequests.resource);
  attributes.subresource().set(subresource);
  attributes.verb().set("create");
  attributes.version().set("*");
  return review.finish();
}

rt::Task<Result<void>> write(client::Client& client, Object csr, std::string subresource) {
  co_return client::ignore_not_found(
      co_await client.update(kRequests, std::move(csr), std::move(subresource), client::WriteOptions()));
}

}  // namespace

CertificateApprover::CertificateApprover(Context& context_)
    : Controller(context_, "certificate-controller", 1), requests_(watch(kRequests, self)) {}

rt::Task<Result<bool>> CertificateApprover::may(Object csr, std::string subresource) {
  Object review(access_review(csr, subresource));
  MK_CO_ASSIGN(const auto answer,
               co_await client().create(kReviews, "", std::move(review), client::WriteOptions()));
  co_return authorizationv1::SubjectAccessReview(answer).status().allowed();
}

rt::Task<Result<void>> CertificateApprover::reconcile(api::Key key) {
  const auto csr = requests_.get(key);
  if (!csr || !certificates::Request(csr).status().certificate().empty() ||
      certificates::decision(csr) != Decision::kOpen ||
      certificates::Request(csr).spec().signer_name() != certificates::kKubeletClient)
    co_return ok();
  const auto request = certificates::parse_request(csr);
  if (!request.ok() || !certificates::not_a_kubelet_client(csr, *request).empty()) co_return ok();
  const bool own = certificates::Request(csr).spec().username() == request->common_name;
  std::string message;
  if (own) {
    MK_CO_ASSIGN(const bool allowed, co_await may(csr, "selfnodeclient"));
    if (allowed) message = "Auto approving self kubelet client certificate after SubjectAccessReview.";
  }
  if (message.empty()) {
    MK_CO_ASSIGN(const bool allowed, co_await may(csr, "nodeclient"));
    if (!allowed) co_return ok();
    message = "Auto approving kubelet client certificate after SubjectAccessReview.";
  }
  api::Draft<certificates::Request> approved(csr);
  add_condition(approved, certificatesv1::RequestConditionType::kApproved, "AutoApproved", message,
                clock().now());
  co_return co_await write(client(), approved.finish(), "approval");
}

CertificateSigner::CertificateSigner(Context& context_)
    : Controller(context_, "certificate-controller", 1), requests_(watch(kRequests, self)) {}

rt::Task<Result<void>> CertificateSigner::reconcile(api::Key key) {
  const auto csr = requests_.get(key);
  const auto& ca = context().options.ca;
  if (!csr || ca.key_pem.empty() || !certificates::Request(csr).status().certificate().empty() ||
      certificates::decision(csr) != Decision::kApproved)
    co_return ok();
  auto request = certificates::parse_request(csr);
  if (!request.ok()) co_return std::move(request).error();
  const auto why_not = certificates::why_not_sign(csr, *request);
  if (!why_not) co_return ok();
  api::Draft<certificates::Request> answered(csr);
  if (!why_not->empty()) {
    add_condition(answered, certificatesv1::RequestConditionType::kFailed, "SignerValidationFailure",
                  *why_not, clock().now());
  } else {
    MK_CO_ASSIGN(const auto certificate, certificates::sign(ca, csr, std::move(*request), clock().now(),
                                                            context().options.certificates_last));
    answered.status().certificate().set(base64_encode(certificate));
  }
  co_return co_await write(client(), answered.finish(), "status");
}

CertificateCleaner::CertificateCleaner(Context& context_)
    : Controller(context_, "certificate-controller", 1), requests_(watch(kRequests, self)) {}

rt::Task<Result<void>> CertificateCleaner::reconcile(api::Key key) {
  const auto csr = requests_.get(key);
  if (!csr) co_return ok();
  co_return co_await remove_at(certificates::useless_from(csr), kRequests, csr);
}

}  // namespace mk::controller
