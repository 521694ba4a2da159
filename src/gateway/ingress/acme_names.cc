#include "ingress/acme_names.h"

#include "mk/base/finding.h"
#include "mk/base/strings.h"
#include "table/host_name.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kAcmeHostBytes = 1024;

// A DNS provider's credentials prove any name of its zones, also one that leads to another machine.
bool may_order_by_dns(const api::Object& about, const std::string& host, Translation& translation) {
  const std::string ns(about.ns());
  const Enforcement rule = translation.settings.ranking();
  const bool is_wildcard = host.starts_with('*');
  if (rule == Enforcement::kOff || translation.settings.is_trusted(ns) ||
      (!is_wildcard && translation.owners.first_object(host) &&
       translation.owners.place_of(ns, host) != SIZE_MAX))
    return true;
  const std::string cure = "list it in the setting acme-dns-domains, with all other names that need DNS-01";
  if (rule == Enforcement::kWarn) {
    translation.tolerate(about, "This namespace orders a certificate for " + host + " by DNS-01", cure);
    return true;
  }
  translation.note(about, Diagnostic::Kind::kIgnored,
                   "mk's gateway requests no certificate for " + host + ", because " +
                       (is_wildcard ? "it is a wildcard" : "this namespace has no route for it") +
                       ". An administrator can " + cure);
  return false;
}

}  // namespace

std::string wildcard_of(const std::string& host) {
  return "*" + host.substr(std::min(host.find('.'), host.size()));
}

std::vector<std::string> names_of_domain(const api::Json& domain) {
  std::vector<std::string> out = api::strings(domain, "sans");
  out.push_back(string_at(domain, "main"));
  return out;
}

void want_acme(Translation& translation, const api::Object& about, std::vector<std::string> hosts,
               std::string_view resolver, const std::vector<std::string>& domains) {
  const AcmeSettings& acme = translation.settings.acme;
  const DnsChallenge& dns = acme.dns;
  const bool is_trusted = translation.settings.is_trusted(about.ns());
  const bool uses_dns =
      dns.is_on() && (!dns.limits_tenants || is_trusted) &&
      !dns.other_resolvers.contains(to_lower(resolver.empty() ? acme.entry_resolver : resolver));
  if (dns.is_on()) hosts.insert(hosts.end(), domains.begin(), domains.end());
  for (const std::string& each : hosts) {
    const auto name = HostName::parse(each);
    if (!name) {
      if (!each.empty())
        translation.note(about, Diagnostic::Kind::kIgnored,
                         "mk's gateway requests no certificate for " + quoted_text(each) +
                             ", because it is not a host name");
      continue;
    }
    const std::string& host = name->text();
    const bool is_given = dns.domains.contains(host) || dns.domains.contains(wildcard_of(host));
    if (!translation.owners.may_serve(about.ns(), host) ||
        !translation.budget.keep(kAcmeHostBytes + host.size()) ||
        (uses_dns && !is_given && !may_order_by_dns(about, host, translation)))
      continue;
    translation.acme_wishes.emplace_back(
        host, AcmeHost{.about = about, .uses_dns = uses_dns, .is_trusted = is_trusted});
  }
}

void want_acme_of_entry_point(Translation& translation, const api::Object& about, const Route& route,
                              std::vector<std::string> hosts) {
  const AcmeSettings& acme = translation.settings.acme;
  if (acme.entry_resolver.empty() || acme.entry_has_domains || !acme.is_on() ||
      std::ranges::count(route.ports, kHttpsPort) == 0)
    return;
  std::erase_if(hosts, [](const std::string& host) { return host.ends_with(".local"); });
  want_acme(translation, about, std::move(hosts), "", {});
}

void want_acme(Translation& translation, const api::Object& about, const std::vector<std::string>& hosts,
               const api::Json& spec) {
  std::vector<std::string> domains;
  for (const api::Json& each : api::list(spec, "tls.domains"))
    std::ranges::move(names_of_domain(each), std::back_inserter(domains));
  want_acme(translation, about, hosts, api::str(spec, "tls.certResolver"), domains);
}

}  // namespace mk::gateway
