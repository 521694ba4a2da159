#include <fmt/format.h>

#include <algorithm>

#include "mk/api/gateway_service.h"
#include "mk/api/secrets.h"
#include "mk/api/table.h"
#include "mk/api/views/networkingv1.h"
#include "mk/base/strings.h"
#include "mk/pki/certificate.h"
#include "rules.h"

namespace mk::doctor {
namespace {

struct TlsSecret {
  const Object* secret = nullptr;
  std::int64_t not_before = 0, not_after = 0;
  Report::Subjects ingresses = {};
};

struct TlsSecrets {
  std::map<std::string, TlsSecret> by_name;  // "shop/tls"
  std::map<std::string, TlsSecret*> issued;  // the newest of the gateway's ACME client, by host or wildcard
};

TlsSecrets read_tls_secrets(const Cluster& cluster) {
  TlsSecrets out;
  for (const Object& secret : cluster.all("certificates")) {
    const auto info = pki::parse_certificate(api::secret_value(secret, "tls.crt"));
    if (!info.ok()) continue;
    TlsSecret& known = out.by_name[fmt::format("{}/{}", secret.ns(), secret.name())];
    known = {&secret, info->not_before, info->not_after};
    if (secret.ns() != api::kGatewayNamespace || secret.label("mk.io/acme") != "certificate") continue;
    for (const std::string& host : info->dns_names)
      if (TlsSecret*& newest = out.issued[to_lower(host)];
          newest == nullptr || newest->not_after < known.not_after)
        newest = &known;
  }
  return out;
}

// An issued certificate stands in for a Secret that is missing.
void note_tls_use(TlsSecrets& secrets, const std::string& subject, std::string_view ns,
                  api::networkingv1::IngressTLS tls) {
  const auto use = [&subject](TlsSecret& secret) {
    if (secret.ingresses.empty() || secret.ingresses.back() != subject) secret.ingresses.push_back(subject);
  };
  if (const auto own = secrets.by_name.find(fmt::format("{}/{}", ns, tls.secret_name()));
      own != secrets.by_name.end())
    return use(own->second);
  for (const std::string_view host : tls.hosts()) {
    auto issued = secrets.issued.find(std::string(host));
    if (issued == secrets.issued.end())
      issued = secrets.issued.find(fmt::format("*{}", host.substr(std::min(host.find('.'), host.size()))));
    if (issued != secrets.issued.end()) use(*issued->second);
  }
}

}  // namespace

// ACME clients renew a certificate when a third of its lifetime is left. Some renew 30 days before its end.
void examine_certificates(const Cluster& cluster, const Events& warnings, Report& report) {
  constexpr std::int64_t kLongestNotice = std::int64_t{21} * 24 * 3600;
  if (cluster.all("ingresses").empty()) return;
  TlsSecrets secrets = read_tls_secrets(cluster);
  for (const Object& ingress : cluster.all("ingresses"))
    for (const auto tls : api::networkingv1::Ingress(ingress).spec().tls())
      note_tls_use(secrets, cluster.subject_of(ingress), ingress.ns(), tls);
  for (const auto& [name, each] : secrets.by_name) {
    const std::int64_t left = each.not_after - rt::unix_seconds(cluster.now);
    if (each.ingresses.empty() || left >= std::min((each.not_after - each.not_before) / 4, kLongestNotice))
      continue;
    const Object& ingress = cluster.find_subject(each.ingresses.front());
    Explanation why{
        left > 0 ? fmt::format("the certificate in the Secret {} expires in {}, and has not been renewed",
                               name, api::human_duration(left))
                 : fmt::format("the certificate in the Secret {} expired {} ago", name,
                               api::human_duration(-left)),
        describe(ingress)};
    if (const auto order = warnings.newest(ingress, "CertificateFailed"))
      why.what += ": " + excerpt(order.message());
    const FindingReason reason =
        left > 0 ? FindingReason("CertificateExpiring") : FindingReason("CertificateExpired");
    report.add(finding_about(cluster, ingress, reason, std::move(why)), {},
               {each.ingresses.begin() + 1, each.ingresses.end()});
  }
}

}  // namespace mk::doctor
