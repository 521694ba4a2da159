#include "certificates/pod_certificates.h"

#include "kit/objects.h"
#include "mk/api/editors/certificatesv1.h"
#include "mk/pki/certificate.h"

namespace mk::controller {

namespace certificatesv1 = api::certificatesv1;
namespace {

const api::Gvr kPodRequests{"certificates.k8s.io", "v1", "podcertificaterequests"},
    kBundles{"certificates.k8s.io", "v1", "clustertrustbundles"};
constexpr auto kPodRequestsLast = std::chrono::minutes(30);
constexpr std::size_t kHashDigits = 24;

}  // namespace

PodCertificateCleaner::PodCertificateCleaner(Context& context_)
    : Controller(context_, "podcertificaterequestcleaner", 1), requests_(watch(kPodRequests, self)) {}

rt::Task<Result<void>> PodCertificateCleaner::reconcile(api::Key key) {
  const auto request = requests_.get(key);
  if (!request) co_return ok();
  co_return co_await remove_at(created_at(request) + kPodRequestsLast, kPodRequests, request);
}

api::Object serving_trust_bundle(const std::string& ca_pem) {
  const std::string name =
      "kubernetes.io:kube-apiserver-serving:" + pki::sha256_hex(ca_pem).substr(0, kHashDigits);
  api::Draft<certificatesv1::ClusterTrustBundle> bundle;
  bundle.set_kind();
  bundle.metadata().name().set(name);
  bundle.spec().signer_name().set("kubernetes.io/kube-apiserver-serving");
  bundle.spec().trust_bundle().set(ca_pem);
  return bundle.finish();
}

ServingTrustPublisher::ServingTrustPublisher(Context& context_)
    : Controller(context_, "kube-apiserver-serving-clustertrustbundle-publisher", 1),
      bundles_(watch_selected(kBundles, "spec.signerName=kubernetes.io/kube-apiserver-serving", self)) {}

void ServingTrustPublisher::start() {
  Controller::start();
  const auto wanted = serving_trust_bundle(context().options.ca_pem);
  enqueue(api::Key("", std::string(wanted.name())));
}

rt::Task<Result<void>> ServingTrustPublisher::reconcile(api::Key key) {
  const auto wanted = serving_trust_bundle(context().options.ca_pem);
  const auto present = bundles_.get(key);
  if (key.name != wanted.name()) {
    if (!present) co_return ok();
    co_return co_await remove_at(clock().now(), kBundles, present);
  }
  if (!present) {
    const auto made = co_await client().create(kBundles, "", wanted, client::WriteOptions());
    if (made.ok() || made.error().is(Reason::kAlreadyExists)) co_return ok();
    co_return made.error();
  }
  const certificatesv1::ClusterTrustBundle found(present), right(wanted);
  if (found.spec().as_value() == right.spec().as_value()) co_return ok();
  auto repaired = api::edited(found, [right](auto& draft) { draft.spec().set(right.spec()); });
  MK_CO_TRY(co_await client().update(kBundles, std::move(repaired), "", client::WriteOptions()));
  co_return ok();
}

}  // namespace mk::controller
