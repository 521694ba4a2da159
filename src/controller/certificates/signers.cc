#include "certificates/signers.h"

#include <algorithm>

#include "kit/objects.h"
#include "mk/base/strings.h"

namespace mk::controller::certificates {

namespace {

using Usages = std::set<std::string, std::less<>>;
constexpr auto kBackdate = std::chrono::minutes(5);  // clocks differ
constexpr auto kKeepDecided = std::chrono::hours(1);
constexpr auto kKeepOpen = std::chrono::hours(24);

Usages usages_of(Request csr) {
  Usages out;
  for (const auto usage : csr.spec().usages()) out.emplace(usage.text());
  return out;
}

// Exactly `needed`, and nothing else but what keys of some kinds need besides.
bool usages_are(Request csr, std::string_view needed) {
  auto usages = usages_of(csr);
  const bool has = usages.erase(std::string(needed)) > 0;
  usages.erase("digital signature");
  usages.erase("key encipherment");
  return has && usages.empty();
}

bool is_node(const pki::CertificateRequest& request) {
  return request.organizations == std::vector<std::string>{"system:nodes"};
}

bool node_named(const pki::CertificateRequest& request) {
  return request.common_name.starts_with("system:node:");
}

std::string why_no_serving(Request csr, const pki::CertificateRequest& request) {
  if (!is_node(request)) return "subject organization is not system:nodes";
  if (!node_named(request)) return "subject common name does not begin with system:node:";
  if (request.dns_names.empty() && request.ip_addresses.empty())
    return "DNS or IP subjectAltName is required";
  if (!usages_are(csr, "server auth"))
    return "usages did not match [digital signature, key encipherment, server auth]";
  return "";
}

pki::Usage usage_of(Request csr) {
  const auto usages = usages_of(csr);
  const bool server = usages.contains("server auth"), client = usages.contains("client auth");
  if (server && client) return pki::Usage::kBoth;
  return server ? pki::Usage::kServer : pki::Usage::kClient;
}

std::optional<rt::WallTime> decided_at(Request csr, std::string_view type) {
  const auto condition = condition_named(csr.status().conditions(), type);
  if (!condition) return std::nullopt;
  auto time = time_of(condition.last_update_time());
  return time ? time : time_of(condition.last_transition_time());
}

}  // namespace

std::string request_pem(Request csr) {
  return base64_decode(csr.spec().request()).value_or("");
}

Result<pki::CertificateRequest> parse_request(Request csr) {
  return pki::parse_csr(request_pem(csr));
}

std::string not_a_kubelet_client(Request csr, const pki::CertificateRequest& request) {
  if (!is_node(request)) return "subject organization is not system:nodes";
  if (!request.dns_names.empty() || !request.ip_addresses.empty())
    return "DNS and IP subjectAltNames are not allowed";
  if (!node_named(request)) return "subject common name does not begin with system:node:";
  if (!usages_are(csr, "client auth"))
    return "usages did not match [digital signature, key encipherment, client auth]";
  return "";
}

std::optional<std::string> why_not_sign(Request csr, const pki::CertificateRequest& request) {
  const auto signer = csr.spec().signer_name();
  if (signer == kKubeletClient) return not_a_kubelet_client(csr, request);
  if (signer == kKubeletServing) return why_no_serving(csr, request);
  if (signer == kApiClient)
    return usages_are(csr, "client auth") ? "" : "invalid usages for client certificate";
  if (signer == kLegacy) return "";
  return std::nullopt;
}

Result<std::string> sign(const pki::KeyPair& ca, Request csr, pki::CertificateRequest request,
                         rt::WallTime now, rt::Duration lasts) {
  if (const auto asked = csr.spec().expiration_seconds().value_or(0); asked > 0)
    lasts = std::clamp<rt::Duration>(std::chrono::seconds(asked),
                                     std::min<rt::Duration>(lasts, std::chrono::minutes(10)), lasts);
  MK_ASSIGN(const auto issuer, pki::parse_certificate(ca.certificate_pem));
  request.usage = usage_of(csr);
  request.not_before = rt::unix_seconds(now - kBackdate);
  request.not_after = std::min(rt::unix_seconds(now + lasts), issuer.not_after);
  return pki::sign_csr(ca, request_pem(csr), request);
}

Decision decision(Request csr) {
  const auto is = [&csr](std::string_view type) {
    const auto condition = condition_named(csr.status().conditions(), type);
    return condition && (condition.status().empty() || holds(condition));
  };
  if (is("Denied")) return Decision::kDenied;
  if (is("Failed")) return Decision::kFailed;
  return is("Approved") ? Decision::kApproved : Decision::kOpen;
}

rt::WallTime useless_from(Request csr) {
  const auto certificate = csr.status().certificate();
  std::optional<rt::WallTime> earliest;
  for (const auto* type : {"Approved", "Denied", "Failed"}) {
    const auto decided = decided_at(csr, type);
    if (!decided) continue;
    const bool unfinished = std::string_view(type) == "Approved" && certificate.empty();
    const rt::WallTime end = *decided + (unfinished ? kKeepOpen : kKeepDecided);
    earliest = std::min(earliest.value_or(end), end);
  }
  const auto created = time_of(csr.metadata().creation_timestamp()).value_or(rt::WallTime());
  auto until = earliest.value_or(created + kKeepOpen);
  const auto info = pki::parse_certificate(base64_decode(certificate).value_or(""));
  // A certificate may end in the year 9999, which a WallTime cannot hold.
  if (info.ok() && info->not_after < rt::unix_seconds(until))
    until = rt::WallTime(std::chrono::seconds(std::max<std::int64_t>(info->not_after, 0)));
  // The other times come from the clocks of approvers and signers, which may be wrong. Kubernetes cleans up
  // once an hour, so clients expect to read a new request whatever these times are.
  return std::max(until, created + kKeepDecided);
}

}  // namespace mk::controller::certificates
