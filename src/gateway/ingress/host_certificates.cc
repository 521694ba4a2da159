#include "ingress/host_certificates.h"

#include <algorithm>
#include <array>

#include "ingress/isolation.h"
#include "table/host_name.h"

namespace mk::gateway {
namespace {

bool is_default_certificate(const Certificate& certificate) {
  return certificate.hosts.size() == 1 && certificate.hosts.front().empty();
}

}  // namespace

HostCertificates::HostCertificates(Translation& translation) : translation_(translation) {
  std::set<std::pair<std::string_view, std::string_view>> seen;  // only a namespace's first one can be chosen
  for (const Certificate& each : translation.table.certificates)
    for (const std::string& name : each.hosts)
      if (each.port == kHttpsPort && seen.emplace(name, each.ns).second) by_name_[name].push_back(&each);
}

std::vector<const Certificate*> HostCertificates::candidates(const std::string& host) const {
  std::vector<const Certificate*> out;
  for (const std::string& name : handshake_names(host))
    if (const auto found = by_name_.find(name); found != by_name_.end())
      out.insert(out.end(), found->second.begin(), found->second.end());
  return out;
}

bool HostCertificates::is_foreign(const Certificate& certificate, const std::string& host) const {
  return !translation_.settings.is_trusted(certificate.ns) &&
         translation_.owners.place_of(certificate.ns, host) != 0;
}

bool HostCertificates::has_for(const std::string& host, std::string_view ns) const {
  const std::string wildcard = "*" + host.substr(std::min(host.find('.'), host.size()));
  // Every namespace is the first of a name that has no route.
  const bool has_owner = !host.starts_with('*') && translation_.owners.first_object(host);
  const auto is_usable = [&](const Certificate* each) {
    return each->ns == ns || translation_.settings.is_trusted(each->ns) ||
           (has_owner && translation_.owners.is_first(each->ns, host));
  };
  return std::ranges::any_of(std::array{&host, &wildcard}, [&](const std::string* name) {
    const auto found = by_name_.find(*name);
    return found != by_name_.end() && std::ranges::any_of(found->second, is_usable);
  });
}

// The first certificate of the host's owner or the operator. A default certificate counts if it is valid for
// the host. A reserved host gets no foreign one, even if the result is nullptr.
const Certificate* HostCertificates::preferred(const std::string& host) {
  const std::vector<const Certificate*> all = candidates(host);
  for (const Certificate* each : all) {
    if (is_foreign(*each, host)) continue;
    if (!is_default_certificate(*each)) return each;
    const auto [names, is_new] = own_names_.try_emplace(each);
    if (is_new) names->second = pki::parse_certificate(each->pair.certificate_pem).value().dns_names;
    if (std::ranges::any_of(names->second, [&](const std::string& name) { return fits_host(name, host); }))
      return each;
  }
  if (translation_.settings.reservation() == Enforcement::kEnforce) {
    const auto own =
        std::ranges::find_if(all, [&](const Certificate* each) { return !is_foreign(*each, host); });
    return own == all.end() ? nullptr : *own;
  }
  const auto of_host = std::ranges::find_if(all, [&](const Certificate* each) {
    return !is_default_certificate(*each) && translation_.owners.place_of(each->ns, host) != SIZE_MAX;
  });
  return of_host == all.end() ? all.front() : *of_host;
}

void HostCertificates::report(const std::string& host, const Certificate& displaced) const {
  const api::Object about = translation_.owners.first_object(host);
  const std::string what = "A certificate of the namespace " + displaced.ns;
  if (translation_.settings.ranking() == Enforcement::kWarn)
    return translation_.tolerate(about, what + " replaces that of the host " + host,
                                 "list " + displaced.ns + " in the setting trusted-namespaces");
  translation_.note(about, Diagnostic::Kind::kIgnored,
                    what + " also covers the host " + host + ", and is not used for it", kHostConflict);
}

void HostCertificates::prefer_owners() {
  std::set<std::string> hosts;
  for (const auto& [host, tenants] : translation_.owners.by_host())
    hosts.insert(host.starts_with('.') ? "*" + host : host);
  for (const auto& [name, certificates] : by_name_)
    if (!name.empty()) hosts.insert(name);
  std::map<const Certificate*, std::vector<std::string>> promoted;  // in the order of the table
  for (const std::string& host : hosts) {
    const std::vector<const Certificate*> all = candidates(host);
    if (all.empty() || !is_foreign(*all.front(), host)) continue;
    const Certificate* wanted = preferred(host);
    if (wanted == all.front()) continue;
    report(host, *all.front());
    promoted[wanted].push_back(host);
  }
  if (translation_.settings.ranking() != Enforcement::kEnforce) return;
  std::vector<Certificate> front;
  front.reserve(promoted.size());
  for (auto& [certificate, names] : promoted)
    front.push_back({std::move(names), certificate == nullptr ? pki::KeyPair() : certificate->pair,
                     kHttpsPort, false, certificate == nullptr ? "" : certificate->ns});
  std::vector<Certificate>& certificates = translation_.table.certificates;
  certificates.insert(certificates.begin(), front.begin(), front.end());
}

}  // namespace mk::gateway
