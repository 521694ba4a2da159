#include "volumes/trust_files.h"

#include <fmt/core.h>

#include <set>

#include "mk/api/resource.h"
#include "mk/api/selector.h"
#include "mk/base/strings.h"
#include "mk/pki/public_key.h"
#include "volumes/ownership.h"

namespace mk::kubelet {

namespace {

const api::Gvr kTrustBundles{"certificates.k8s.io", "v1", "clustertrustbundles"},
    kCertificateRequests{"certificates.k8s.io", "v1", "podcertificaterequests"};
// A request that is not there after this long was deleted; one that failed while the old certificate is still
// good is made again as often.
constexpr auto kAskAgain = std::chrono::minutes(10);

// The one user that every container runs as: only then may a token belong to it alone.
std::optional<std::int64_t> common_user(const Json& pod) {
  std::optional<std::int64_t> user;
  for (const auto& container : all_containers(pod)) {
    const Json* own = api::find(*container.spec, "securityContext.runAsUser");
    const Json* value = own != nullptr ? own : api::find(pod, "spec.securityContext.runAsUser");
    if (value == nullptr || !value->is_number()) return std::nullopt;
    const auto uid = value->to_number<std::int64_t>();
    if (user && *user != uid) return std::nullopt;
    user = uid;
  }
  return user;
}

// Each anchor once, whoever names it.
std::string anchors(const std::vector<api::Object>& bundles) {
  std::set<std::string> found;
  for (const auto& bundle : bundles) {
    for (auto& block : pki::pem_blocks(api::str(bundle.json(), "spec.trustBundle")))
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

Result<std::vector<api::Object>> select_bundles(std::vector<api::Object> out, const Json& source) {
  if (const auto name = api::str(source, "name"); !name.empty()) {
    std::erase_if(out, [&](const api::Object& bundle) { return bundle.name() != name; });
    return out;
  }
  MK_ASSIGN(const auto labels, api::LabelSelector::from_json(api::find(source, "labelSelector")));
  std::erase_if(out, [&](const api::Object& bundle) {
    return api::str(bundle.json(), "spec.signerName") != api::str(source, "signerName") ||
           !labels.matches(bundle);
  });
  return out;
}

rt::Task<Result<void>> ask(PodSite& site, PodCertificate& certificate, api::Object pod, const Json& source) {
  Context& context = site.context;
  const std::string account_name(api::str(pod.json(), "spec.serviceAccountName", "default"));
  const std::string ns(pod.ns()), node_name = context.options.node_name;
  MK_CO_ASSIGN(const api::Object account,
               co_await context.client.get(api::resources::kServiceAccounts, api::Key(ns, account_name)));
  MK_CO_ASSIGN(const api::Object node,
               co_await context.client.get(api::resources::kNodes, api::Key("", node_name)));
  auto make = [type = std::string(api::str(source, "keyType"))] { return pki::make_key_of_type(type); };
  MK_CO_ASSIGN(certificate.next_key_pem,
               co_await context.pool.run(std::move(make)));  // an RSA key takes long
  MK_CO_ASSIGN(const std::string proof, pki::make_bare_request(certificate.next_key_pem));
  JsonObject spec{{"signerName", text(api::str(source, "signerName"))},
                  {"podName", text(pod.name())},
                  {"podUID", text(pod.uid())},
                  {"serviceAccountName", text(account_name)},
                  {"serviceAccountUID", text(account.uid())},
                  {"nodeName", text(node_name)},
                  {"nodeUID", text(node.uid())},
                  {"stubPKCS10Request", text(base64_encode(proof))}};
  if (const Json* seconds = api::find(source, "maxExpirationSeconds"))
    spec["maxExpirationSeconds"] = *seconds;
  if (const Json* words = api::find(source, "userAnnotations")) spec["unverifiedUserAnnotations"] = *words;
  JsonObject owner{
      {"apiVersion", "v1"}, {"kind", "Pod"}, {"name", text(pod.name())}, {"uid", text(pod.uid())}};
  JsonObject metadata{
      {"namespace", text(ns)}, {"generateName", "req-"}, {"ownerReferences", JsonArray{owner}}};
  api::Object request(Json(JsonObject{{"apiVersion", "certificates.k8s.io/v1"},
                                      {"kind", "PodCertificateRequest"},
                                      {"metadata", std::move(metadata)},
                                      {"spec", std::move(spec)}}));
  MK_CO_ASSIGN(const api::Object made,
               co_await context.client.create(kCertificateRequests, ns, std::move(request), {}));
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
  const Json& request = found.front().json();
  for (const auto& condition : api::list(request, "status.conditions")) {
    certificate.answer.reset();
    if (api::str(condition, "type") == "Issued") {
      certificate.chain = api::str(request, "status.certificateChain");
      certificate.key_pem = std::move(certificate.next_key_pem);
      certificate.refresh =
          rt::parse_time(api::str(request, "status.beginRefreshAt")).value_or(now + kAskAgain);
      return ok();
    }
    certificate.refresh = now + kAskAgain;
    return Error(Reason::kForbidden,
                 fmt::format("PodCertificateRequest \"{}\" was {}: {}: {}", found.front().name(),
                             to_lower(api::str(condition, "type")), api::str(condition, "reason"),
                             api::str(condition, "message")));
  }
  return ok();
}

}  // namespace

PayloadFile credential_file(const Json& pod, std::string content, unsigned mode) {
  PayloadFile file;
  file.content = std::move(content);
  file.uid = common_user(pod);
  file.mode = file.uid || fs_group(pod) ? 0600 : mode;
  return file;
}

SetUp add_trust_bundle(PodSite& site, Payload& payload, const Json& pod, const Json& source, unsigned mode) {
  const ObjectWatcher::Lease& watch = watch_bundles(site);
  if (!watch.known()) return SetUp(SetUp::kAwaitsWatch, "ClusterTrustBundles have not been read yet");
  MK_ASSIGN(const auto bundles, select_bundles(watch.objects(), source));
  if (bundles.empty() && !api::flag(source, "optional")) {
    const auto name = api::str(source, "name");
    if (!name.empty())
      return Error(Reason::kNotFound, fmt::format("clustertrustbundle \"{}\" not found", name));
    return Error(Reason::kNotFound,
                 "combination of signerName and labelSelector matched zero ClusterTrustBundles");
  }
  const std::string content = anchors(bundles);
  MK_TRY(site.files.take(content.size()));
  payload[std::string(api::str(source, "path"))] = credential_file(pod, content, mode);
  return ok();
}

rt::Task<SetUp> add_pod_certificate(PodSite& site, PodCertificate& certificate, Payload& payload,
                                    api::Object pod, const Json& source, unsigned mode) {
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
  const auto add = [&](std::string_view field, const std::string& content) {
    if (const auto path = api::str(source, field); !path.empty())
      payload[std::string(path)] = credential_file(pod.json(), content, mode);
  };
  add("credentialBundlePath", certificate.key_pem + certificate.chain);
  add("keyPath", certificate.key_pem);
  add("certificateChainPath", certificate.chain);
  co_return ok();
}

}  // namespace mk::kubelet
