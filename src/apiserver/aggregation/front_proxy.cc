#include "aggregation/front_proxy.h"

#include "errors/errors.h"
#include "mk/api/secrets.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/pki/seal.h"

namespace mk::apiserver {

using api::Json;
using api::JsonObject;

namespace {

constexpr Log kLog("apiserver");
constexpr const char* kSealedFrontProxy = "mk front proxy key";
const api::Key kSecret("kube-system", std::string(kFrontProxySecret)),
    kPublished("kube-system", "extension-apiserver-authentication");

WriteContext context_for(Registry& registry, const api::Gvr& gvr, const api::Key& key) {
  return own_write(api::find_builtin(gvr), key, registry.clock());
}

JsonObject named(const char* kind, const api::Key& key) {
  JsonObject metadata{{"name", api::text(key.name)}, {"namespace", api::text(key.ns)}};
  JsonObject out{{"apiVersion", "v1"}, {"kind", kind}};
  out["metadata"] = std::move(metadata);
  return out;
}

// The type cannot change in an existing Secret, and requires an entry tls.key.
Json sealed_authority(const pki::KeyPair& ca, const std::string& sealing_secret) {
  const std::string sealed = pki::seal(pki::sha256(sealing_secret), ca.key_pem, kSealedFrontProxy);
  JsonObject out = named("Secret", kSecret);
  out["type"] = "kubernetes.io/tls";
  out["data"] = JsonObject{{"tls.crt", api::text(base64_encode(ca.certificate_pem))},
                           {"tls.key", ""},
                           {"sealed", api::text(base64_encode(sealed))}};
  return Json(std::move(out));
}

Result<pki::KeyPair> authority(const api::Object& secret, const std::string& sealing_secret) {
  if (!secret) return not_found(api::resources::kSecrets, kSecret.name);
  pki::KeyPair ca{api::secret_value(secret, "tls.crt"), api::secret_value(secret, "tls.key")};
  if (ca.key_pem.empty()) {
    MK_ASSIGN(ca.key_pem, pki::unseal(pki::sha256(sealing_secret), api::secret_value(secret, "sealed"),
                                      kSealedFrontProxy));
  }
  if (!pki::key_matches(ca))
    return Error(Reason::kInvalid, "the front proxy's certificate and key do not match");
  return ca;
}

rt::Task<Result<pki::KeyPair>> ensure_authority(Registry& registry, std::string sealing_secret) {
  const api::Object secret = registry.cacher().get(api::resources::kSecrets, kSecret);
  auto found = authority(secret, sealing_secret);
  if (found.ok() && api::secret_value(secret, "tls.key").empty()) co_return found;
  if (secret && !found.ok())
    kLog.warn("replacing the front proxy's CA, which cannot be opened", "secret", kSecret.str(), "error",
              found.error().message());
  const pki::KeyPair ca =
      found.ok() ? *found : pki::make_lasting_ca("front-proxy-ca", rt::unix_seconds(registry.clock().now()));
  Json wanted = sealed_authority(ca, sealing_secret);
  if (secret) api::set(wanted, "metadata.resourceVersion", api::text(secret.resource_version()));
  WriteContext context = context_for(registry, api::resources::kSecrets, kSecret);
  auto written = secret ? co_await registry.update(context, std::move(wanted))
                        : co_await registry.create(context, std::move(wanted));
  // Another server may have been first.
  if (!written.ok() && !written.error().is(Reason::kAlreadyExists)) co_return std::move(written).error();
  co_return authority(registry.cacher().get(api::resources::kSecrets, kSecret), sealing_secret);
}

}  // namespace

rt::Task<Result<void>> publish_front_proxy(Registry& registry, std::string client_ca_pem,
                                           std::string sealing_secret) {
  MK_CO_ASSIGN(const pki::KeyPair ca, co_await ensure_authority(registry, std::move(sealing_secret)));
  JsonObject wanted = named("ConfigMap", kPublished);
  wanted["data"] =
      JsonObject{{"client-ca-file", api::text(client_ca_pem)},
                 {"requestheader-client-ca-file", api::text(ca.certificate_pem)},
                 {"requestheader-allowed-names", api::text("[\"" + std::string(kFrontProxyName) + "\"]")},
                 {"requestheader-username-headers", R"(["X-Remote-User"])"},
                 {"requestheader-uid-headers", R"(["X-Remote-Uid"])"},
                 {"requestheader-group-headers", R"(["X-Remote-Group"])"},
                 {"requestheader-extra-headers-prefix", R"(["X-Remote-Extra-"])"}};
  const api::Object there = registry.cacher().get(api::resources::kConfigMaps, kPublished);
  if (there && api::object(there.json(), "data") == wanted["data"].get_object()) co_return ok();
  WriteContext context = context_for(registry, api::resources::kConfigMaps, kPublished);
  auto written = there ? co_await registry.update(context, Json(std::move(wanted)))
                       : co_await registry.create(context, Json(std::move(wanted)));
  if (!written.ok() && !written.error().is(Reason::kAlreadyExists)) co_return std::move(written).error();
  co_return ok();
}

Result<pki::KeyPair> issue_front_proxy(Registry& registry, const std::string& sealing_secret) {
  MK_ASSIGN(const pki::KeyPair ca,
            authority(registry.cacher().get(api::resources::kSecrets, kSecret), sealing_secret));
  MK_ASSIGN(const auto issuer, pki::parse_certificate(ca.certificate_pem));
  pki::CertificateRequest request;
  request.common_name = kFrontProxyName;
  request.usage = pki::Usage::kClient;
  // A process shows it for as long as it runs.
  request.not_before = issuer.not_before;
  request.not_after = issuer.not_after;
  return pki::issue(ca, request);
}

}  // namespace mk::apiserver
