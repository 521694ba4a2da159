#include "volumes/trust_files.h"

#include <fmt/core.h>

#include <set>

#include "mk/api/editors/certificatesv1.h"
#include "mk/api/resource.h"
#include "mk/api/selector.h"
#include "mk/base/strings.h"
#include "mk/pki/public_key.h"
#include "view/owned.h"
#include "volumes/ownership.h"

namespace mk::kubelet {

namespace {

const api::Gvr kTrustBundles{"certificates.k8s.io", "v1", "clustertrustbundles"},
    kCertificateRequests{"certificates.k8s.io", "v1", "podcertificaterequests"};
// A request that is not there after this long was deleted; one that failed while the old certificate is still
// good is made again as often.
constexpr auto kAskAgain = std::chrono::minutes(10);

// The one user that every container runs as: only then may a token belong to it alone.
std::optional<std::int64_t> common_user(corev1::Pod pod) {
  std::optional<std::int64_t> user;
  for (const auto& container : all_containers(pod)) {
    const auto own = container.spec.security_context().run_as_user();
    const auto uid = own ? own : pod.spec().security_context().run_as_user();
    if (!uid || (user && user != uid)) return std::nullopt;
    user = uid;
  }
  return user;
}

// Each anchor once, whoever names it.
std::string anchors(const std::vector<api::Object>& bundles) {
  std::set<std::string> found;
  for (const auto& bundle : bundles) {
    for (auto& block : pki::pem_blocks(api::certificatesv1::ClusterTrustBundle(bundle).spec().trust_bundle()))
      found.insert(std::move(block.content));
  }
  std::string out;
  for (const auto& der : found) out += pki::certificate_pem(der);
  return out;
}

// All pods of the node share one watch of all bundles, as in Kubernetes.
const ObjectWatcher::Lease& watch_bundles(PodSite& site) {
  auto& lease = site.leases["clustertrustbundles"];
  if (lease == nullptr) lease = site.context.objects.watch_selected(kTrustBundles, "", "", site.changed);
  return *lease;
}

Result<std::vector<api::Object>> select_bundles(std::vector<api::Object> out,
                                                corev1::ClusterTrustBundleProjection source) {
  if (const auto name = source.name(); !name.empty()) {
    std::erase_if(out, [&](const api::Object& bundle) { return bundle.name() != name; });
    return out;
  }
  MK_ASSIGN(const auto labels, api::LabelSelector::from_view(source.label_selector()));
  std::erase_if(out, [&](const api::Object& bundle) {
    return api::certificatesv1::ClusterTrustBundle(bundle).spec().signer_name() != source.signer_name() ||
           !labels.matches(bundle);
  });
  return out;
}

rt::Task<Result<void>> ask(PodSite& site, PodCertificate& certificate, api::Object pod,
                           corev1::PodCertificateProjection source) {
  Context& context = site.context;
  const std::string account_name(service_account_of(pod));
  const std::string ns(pod.ns()), node_name = context.options.node_name;
  MK_CO_ASSIGN(const api::Object account,
               co_await context.client.get(api::resources::kServiceAccounts, api::Key(ns, account_name)));
  MK_CO_ASSIGN(const api::Object node,
               co_await context.client.get(api::resources::kNodes, api::Key("", node_name)));
  auto make = [type = std::string(source.key_type())] { return pki::make_key_of_type(type); };
  MK_CO_ASSIGN(certificate.next_key_pem,
               co_await context.pool.run(std::move(make)));  // an RSA key takes long
  MK_CO_ASSIGN(const std::string proof, pki::make_bare_request(certificate.next_key_pem));
  api::Draft<api::certificatesv1::PodCertificateRequest> request;
  request.set_kind();
  request.metadata().ns().set(ns);
  request.metadata().generate_name().set("req-");
  set_owner(request.metadata().owner_references().append(), "Pod", pod.name(), pod.uid());
  const auto spec = request.spec();
  spec.signer_name().set(source.signer_name());
  spec.pod_name().set(pod.name());
  spec.pod_uid().set(pod.uid());
  spec.service_account_name().set(account_name);
  spec.service_account_uid().set(account.uid());
  spec.node_name().set(node_name);
  spec.node_uid().set(node.uid());
  spec.stub_pkcs10_request().set(base64_encode(proof));
  if (const auto seconds = source.max_expiration_seconds()) spec.max_expiration_seconds().set(*seconds);
  spec.unverified_user_annotations().set(source.user_annotations());
  MK_CO_ASSIGN(const api::Object made,
               co_await context.client.create(kCertificateRequests, ns, request.finish(), {}));
  certificate.asked = context.clock.now();
  // A node may watch requests of its own pods alone.
  certificate.answer = context.objects.watch_selected(
      kCertificateRequests, ns, fmt::format("metadata.name={},spec.nodeName={}", made.name(), node_name),
      site.changed);
  co_return ok();
}

// What the signer said. Afterwards nothing is asked any more, unless it has not answered.
Result<void> read_answer(PodCertificate& certificate, rt::WallTime now) {
  const auto found = certificate.answer->objects();
  if (found.empty()) {
    if (now - certificate.asked >= kAskAgain) certificate.answer.reset();
    return ok();
  }
  const api::certificatesv1::PodCertificateRequest request = found.front();
  for (const auto condition : request.status().conditions()) {
    certificate.answer.reset();
    if (condition.type() == "Issued") {
      certificate.chain = request.status().certificate_chain();
      certificate.key_pem = std::move(certificate.next_key_pem);
      certificate.refresh = rt::parse_time(request.status().begin_refresh_at()).value_or(now + kAskAgain);
      return ok();
    }
    certificate.refresh = now + kAskAgain;
    return Error(Reason::kForbidden,
                 fmt::format("PodCertificateRequest \"{}\" was {}: {}: {}", found.front().name(),
                             to_lower(condition.type()), condition.reason(), condition.message()));
  }
  return ok();
}

}  // namespace

PayloadFile credential_file(corev1::Pod pod, std::string content, unsigned mode) {
  PayloadFile file;
  file.content = std::move(content);
  file.uid = common_user(pod);
  file.mode = file.uid || fs_group(pod) ? 0600 : mode;
  return file;
}

SetUp add_trust_bundle(PodSite& site, Payload& payload, corev1::Pod pod,
                       corev1::ClusterTrustBundleProjection source, unsigned mode) {
  const ObjectWatcher::Lease& watch = watch_bundles(site);
  if (!watch.known()) return SetUp(SetUp::kAwaitsWatch, "ClusterTrustBundles have not been read yet");
  MK_ASSIGN(const auto bundles, select_bundles(watch.objects(), source));
  if (bundles.empty() && !source.optional().is_true()) {
    const auto name = source.name();
    if (!name.empty())
      return Error(Reason::kNotFound, fmt::format("clustertrustbundle \"{}\" not found", name));
    return Error(Reason::kNotFound,
                 "combination of signerName and labelSelector matched zero ClusterTrustBundles");
  }
  const std::string content = anchors(bundles);
  MK_TRY(site.files.take(content.size()));
  payload[std::string(source.path())] = credential_file(pod, content, mode);
  return ok();
}

rt::Task<SetUp> add_pod_certificate(PodSite& site, PodCertificate& certificate, Payload& payload,
                                    api::Object pod, corev1::PodCertificateProjection source, unsigned mode) {
  const auto now = site.context.clock.now();
  if (certificate.answer != nullptr && certificate.answer->known()) {
    auto answered = read_answer(certificate, now);
    if (!answered.ok() && certificate.chain.empty()) co_return answered;
  }
  if (certificate.answer == nullptr && certificate.refresh <= now) {
    auto asked = co_await ask(site, certificate, pod, source);
    if (!asked.ok() && certificate.chain.empty()) co_return asked;
  }
  if (certificate.chain.empty())
    co_return SetUp(SetUp::kPending, "the pod's certificate has not been issued yet");
  const auto add = [&](std::string_view path, const std::string& content) {
    if (!path.empty()) payload[std::string(path)] = credential_file(pod, content, mode);
  };
  add(source.credential_bundle_path(), certificate.key_pem + certificate.chain);
  add(source.key_path(), certificate.key_pem);
  add(source.certificate_chain_path(), certificate.chain);
  co_return ok();
}

}  // namespace mk::kubelet
