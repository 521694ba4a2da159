#pragma once

#include "mk/pki/certificate.h"
#include "registry/registry.h"

namespace mk::apiserver {

// By what aggregated API servers know this one: it tells them who asks in headers, and shows a certificate by
// which they believe it ("authenticating proxy" in Kubernetes' documentation). Its authority is the cluster's
// own Secret kube-system/mk-front-proxy, made by the first server that starts; what others need to know of it
// stands in the ConfigMap kube-system/extension-apiserver-authentication. The key in the Secret is sealed
// with `sealing_secret`, so that neither a snapshot nor the right to read Secrets gives it.
inline constexpr std::string_view kFrontProxyName = "front-proxy-client",
                                  kFrontProxySecret = "mk-front-proxy";

// Puts both in place, and seals the key of an earlier release. `client_ca_pem` signs the cluster's client
// certificates.
rt::Task<Result<void>> publish_front_proxy(Registry& registry, std::string client_ca_pem,
                                           std::string sealing_secret);

// A new client certificate of that authority. kNotFound before it is in place.
Result<pki::KeyPair> issue_front_proxy(Registry& registry, const std::string& sealing_secret);

}  // namespace mk::apiserver
