#include "ingress/certificates.h"

#include <algorithm>

#include "ingress/acme_names.h"
#include "ingress/host_certificates.h"
#include "mk/api/secrets.h"
#include "mk/pki/acme.h"
#include "table/traefik_rule.h"

namespace mk::gateway {
namespace {

// Finds the entry of a host, or else that of its wildcard.
template <class Names>
auto covering(const Names& names, const std::string& host) {
  const auto exact = names.find(host);
  return exact != names.end() ? exact : names.find(wildcard_of(host));
}

void add_store(Translation& translation) {
  api::Key key = translation.settings.default_certificate;
  if (const api::Object store = translation.find_default("TLSStore")) {
    const std::string ns(store.ns());
    translation.run(store, [&] {
      for (const api::Json& each : api::list(store.json(), "spec.certificates"))
        if (!translation.add_certificate("", {ns, string_at(each, "secretName")}, {}))
          translation.note(
              store, Diagnostic::Kind::kBroken,
              "The TLS Secret " + string_at(each, "secretName") + " has no valid certificate and key");
      if (const api::Json* made = api::find(store.json(), "spec.defaultGeneratedCert"))
        want_acme(translation, store, {}, api::str(*made, "resolver"),
                  names_of_domain(api::object(*made, "domain")));
    });
    if (key.name.empty()) key = {ns, string_at(store.json(), "spec.defaultCertificate.secretName")};
  }
  if (key.name.empty()) return;
  const std::size_t before = translation.table.certificates.size();
  if (translation.add_certificate("", key, {""})) {
    if (translation.table.certificates.size() > before)
      translation.table.certificates.back().for_http = false;
  } else {
    translation.note({}, Diagnostic::Kind::kBroken,
                     "The default certificate's Secret " + key.str() + " has no valid certificate and key");
  }
}

// The newest certificate of a name comes first. Returns when each name is due for renewal.
std::map<std::string, AcmeHost> add_issued(Translation& translation) {
  // Those of the present ACME server precede the others.
  std::multimap<std::pair<bool, std::int64_t>, Certificate, std::greater<>> by_end;
  std::map<std::string, AcmeHost> renewals;
  for (const api::Object& secret : translation.environment.acme_certificates) {
    auto found = certificate_in(secret);
    if (!found) continue;
    const auto info = pki::parse_certificate(found->pair.certificate_pem).value();
    const std::string_view issuer = secret.annotation(kAcmeServerAnnotation);
    const bool is_outdated = !issuer.empty() && issuer != translation.settings.acme.server;
    const std::int64_t due = is_outdated ? 0 : info.not_after - (info.not_after - info.not_before) / 3;
    for (const std::string& name : found->hosts)
      if (AcmeHost& host = renewals[name]; due > host.renew_at)
        host = {{}, due, pki::renewal_id(found->pair.certificate_pem)};
    found->for_http = false;
    by_end.emplace(std::pair(!is_outdated, info.not_after), std::move(*found));
  }
  // A handshake prefers an exact name, but nothing renews its certificate once a wildcard has replaced it.
  std::set<std::string> newer;
  for (auto& [end, certificate] : by_end) {
    std::erase_if(certificate.hosts, [&newer](const std::string& name) {
      return !name.starts_with('*') && newer.contains(wildcard_of(name));
    });
    newer.insert(certificate.hosts.begin(), certificate.hosts.end());
    if (!certificate.hosts.empty()) translation.table.certificates.push_back(std::move(certificate));
  }
  return renewals;
}

// The ACME server follows redirects, such as that of a CDN to HTTPS, so port 443 answers too.
void add_challenge(const api::Object& secret, Table& table) {
  const std::string host = api::secret_value(secret, "host");
  if (auto certificate = certificate_in(secret)) {
    table.edge.acme_certificates[host] = std::move(certificate->pair);
    return;
  }
  Route route;
  route.name = "acme";
  route.rule_text = "Host(`" + host + "`) && Path(`" + std::string(kChallengePath) +
                    api::secret_value(secret, "token") + "`)";
  auto rule = TraefikRule::parse(route.rule_text);
  if (host.empty() || !rule.ok()) return;
  route.rule = std::make_shared<const TraefikRule>(std::move(*rule));
  route.priority = INT64_MAX;
  route.steps.push_back(
      std::make_shared<const StepSpec>(spec::FixedResponse{api::secret_value(secret, "authorization")}));
  table.ranked.insert(table.ranked.begin(), std::move(route));
}

// A host is ordered while one namespace lacks its certificate. The administrator, or else the host's owner,
// chooses the challenge.
void choose_orders(Translation& translation) {
  const HostCertificates given(translation);
  for (const auto& [host, wish] : translation.acme_wishes) {
    if (given.has_for(host, wish.about.ns())) continue;
    const auto rank = [&translation, &name = host](const AcmeHost& each) {
      const bool is_owner = translation.owners.place_of(std::string(each.about.ns()), name) == 0;
      return std::tuple(each.is_trusted, is_owner, each.uses_dns);
    };
    if (AcmeHost& wanted = translation.report.acme_hosts[host]; !wanted.about || rank(wish) > rank(wanted))
      wanted = wish;
  }
}

// Adds the administrator's domains, and leaves each name below a wildcard to the order of that wildcard.
// Only the administrator reads what lego has printed, because a provider may reveal more than is filtered.
void merge_dns_orders(Translation& translation) {
  const Settings& settings = translation.settings;
  const auto& failures = translation.environment.dns_failures;
  auto& hosts = translation.report.acme_hosts;
  auto wanted = hosts;
  for (const std::string& name : settings.acme.dns.domains) {
    hosts[name] = {.about = settings.dns_source, .uses_dns = true, .is_trusted = true};
    wanted.try_emplace(name, hosts[name]);
  }
  for (const auto& [host, each] : wanted) {
    const auto wildcard = hosts.find(wildcard_of(host));
    // A tenant's wildcard, whose order may fail for ever, must not hold up the hosts of other namespaces.
    const bool is_covered = wildcard != hosts.end() && wildcard->second.uses_dns && wildcard->first != host &&
                            (wildcard->second.is_trusted || wildcard->second.about.ns() == each.about.ns());
    if (is_covered) hosts.erase(host);
    if (const std::string& name = is_covered ? wildcard->first : host;
        each.about.key() != settings.dns_source.key() && failures.contains(name))
      translation.note(each.about, Diagnostic::Kind::kBroken,
                       "The order for " + name + " has failed. The events of the " +
                           std::string(settings.dns_source.kind()) + " " + settings.dns_source.key().str() +
                           " give the cause",
                       kCertificateFailed);
  }
  for (const std::string& name : settings.acme.dns.delegated)
    if (const std::string domain = name.substr(name.starts_with('*') ? 2 : 0);
        !hosts.contains(domain) && !hosts.contains("*." + domain))
      translation.note(
          settings.dns_source, Diagnostic::Kind::kIgnored,
          "The setting acme-dns-delegated lists " + name + ", for which no certificate is ordered");
  // An object has a limited number of findings, so those of the administrator's own names come first.
  for (const bool is_trusted : {true, false})
    for (const auto& [name, failure] : failures)
      if (const auto found = hosts.find(name); found != hosts.end() && found->second.is_trusted == is_trusted)
        translation.note(settings.dns_source, Diagnostic::Kind::kBroken, failure, kCertificateFailed);
}

}  // namespace

void add_shared_certificates(Translation& translation) {
  add_store(translation);
  Table& table = translation.table;
  table.certificates.insert(table.certificates.end(), translation.by_own_names.begin(),
                            translation.by_own_names.end());
  choose_orders(translation);
  const auto renewals = add_issued(translation);
  HostCertificates(translation).prefer_owners();
  if (translation.environment.acme_challenge) add_challenge(translation.environment.acme_challenge, table);

  merge_dns_orders(translation);
  std::vector<std::string> impossible;
  for (auto& [host, wanted] : translation.report.acme_hosts) {
    if (const auto found = covering(renewals, host); found != renewals.end()) {
      wanted.renew_at = found->second.renew_at;
      wanted.renewal_id = found->second.renewal_id;
    }
    std::string why;
    if (host.find('.') == std::string::npos || IpAddress::parse(host)) why = "ACME needs a full host name";
    if (host.starts_with('*') && !wanted.uses_dns)
      why = translation.settings.acme.dns.is_on()
                ? "the setting acme-dns-domains does not list this wildcard"
                : "a wildcard needs the settings acme-dns-provider and acme-dns-domains";
    if (!translation.settings.acme.is_on()) why = "the ConfigMap kube-system/mk-gateway has no acme-email";
    if (why.empty()) continue;
    translation.note(wanted.about, Diagnostic::Kind::kIgnored,
                     "mk's gateway requests no certificate for " + host + ", because " + why);
    impossible.push_back(host);
  }
  for (const std::string& host : impossible) translation.report.acme_hosts.erase(host);
}

}  // namespace mk::gateway
