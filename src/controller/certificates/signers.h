#pragma once

#include <optional>
#include <set>
#include <string>

#include "kit/objects.h"
#include "mk/api/editors/certificatesv1.h"
#include "mk/pki/certificate.h"
#include "mk/rt/clock.h"

// CertificateSigningRequests of the signers that Kubernetes defines itself. All pure.
namespace mk::controller::certificates {

namespace certificatesv1 = api::certificatesv1;

using Request = certificatesv1::CertificateSigningRequest;

inline constexpr std::string_view kApiClient = "kubernetes.io/kube-apiserver-client";
inline constexpr std::string_view kKubeletClient = "kubernetes.io/kube-apiserver-client-kubelet";
inline constexpr std::string_view kKubeletServing = "kubernetes.io/kubelet-serving";
inline constexpr std::string_view kLegacy = "kubernetes.io/legacy-unknown";

// The PEM of spec.request, parsed.
Result<pki::CertificateRequest> parse_request(Request csr);
std::string request_pem(Request csr);

// Is it a request for the certificate by which a kubelet speaks to the API? "" or why not.
std::string not_a_kubelet_client(Request csr, const pki::CertificateRequest& request);

// May this signer sign it? "" or why not. nullopt: it is another's.
std::optional<std::string> why_not_sign(Request csr, const pki::CertificateRequest& request);

// The certificate, by what is asked for for as long as it asks (spec.expirationSeconds), at most `lasts`.
Result<std::string> sign(const pki::KeyPair& ca, Request csr, pki::CertificateRequest request,
                         rt::WallTime now, rt::Duration lasts);

enum class Decision { kOpen, kApproved, kDenied, kFailed };
Decision decision(Request csr);

// When the request is of no use any more: some time after it was decided, or nobody did; when its certificate
// ended.
rt::WallTime useless_from(Request csr);

}  // namespace mk::controller::certificates
