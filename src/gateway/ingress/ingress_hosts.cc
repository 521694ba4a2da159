#include "ingress/ingress_hosts.h"

#include <algorithm>

#include "mk/api/gateway_classes.h"
#include "mk/api/gateway_service.h"
#include "mk/base/strings.h"
#include "table/host_name.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kAliasBytes = 256, kSnippetsMax = 16;

std::string refusal_for_host(const api::Object& ingress, const Annotations& annotations) {
  const ForeignAnnotations all = annotations.rest();
  for (const std::string& name : all.protective)
    for (const char* refused : api::kHostClosingAnnotations)
      if (to_lower(name) == kNginxPrefix + std::string(refused))
        return name + " of the Ingress " + ingress.key().str() + " (it applies to the whole host)";
  return "";
}

std::map<std::string, bool> tls_hosts(const api::Object& ingress) {
  std::map<std::string, bool> out;
  for (const auto tls : networkingv1::Ingress(ingress).spec().tls())
    for (const auto host : tls.hosts()) out.emplace(to_lower(host), true);
  return out;
}

}  // namespace

std::string nginx_option(const api::Object& ingress, Annotations& annotations, const char* name) {
  return api::ingress_class_of(ingress) == "traefik"
             ? ""
             : annotations.take(kNginxPrefix + std::string(name)).value_or("");
}

std::string www_partner(const std::string& host) {
  if (host.empty() || host.starts_with('*')) return "";
  return host.starts_with("www.") ? host.substr(4) : "www." + host;
}

std::vector<std::string> names_of_ingress(const api::Object& ingress) {
  Annotations annotations(ingress);
  const bool has_www = parse_boolean(nginx_option(ingress, annotations, "from-to-www-redirect")) == true;
  std::vector<std::string> out = split_list(to_lower(nginx_option(ingress, annotations, "server-alias")));
  for (const auto rule : networkingv1::Ingress(ingress).spec().rules()) {
    out.push_back(to_lower(rule.host()));
    if (has_www) out.push_back(www_partner(out.back()));
  }
  return out;
}

std::set<std::string> IngressHosts::hosts_of(const api::Object& ingress) const {
  std::set<std::string> out;
  for (const auto rule : networkingv1::Ingress(ingress).spec().rules())
    if (std::string host = to_lower(rule.host()); translation_.owners.may_serve(ingress.ns(), host))
      out.insert(std::move(host));
  return out;
}

std::string IngressHosts::tenant_of(const api::Object& ingress) const {
  const bool is_enforced = translation_.settings.ranking() == Enforcement::kEnforce;
  return is_enforced ? translation_.owners.tenant_of(ingress.ns()) : "";
}

const HostSettings& IngressHosts::settings(const std::string& host) const {
  static const HostSettings kNone;
  const auto found = hosts_.find(host);
  return found == hosts_.end() ? kNone : found->second;
}

// Another tenant must not change what the paths of this one mean.
bool IngressHosts::has_patterns(const api::Object& ingress, const std::string& host) const {
  return settings(host).with_patterns.contains(tenant_of(ingress));
}

IngressHosts::IngressHosts(const std::vector<api::Object>& ingresses, Translation& translation)
    : translation_(translation) {
  for (const api::Object& ingress : ingresses) {
    Annotations annotations(ingress);
    const bool is_canary = parse_boolean(nginx_option(ingress, annotations, "canary")) == true;
    for (const auto rule : networkingv1::Ingress(ingress).spec().rules())
      if (const std::string host = to_lower(rule.host()); translation.owners.may_serve(ingress.ns(), host))
        hosts_[host].paths += is_canary ? 0 : rule.http().paths().size();
  }
  for (const api::Object& ingress : ingresses) {
    if (api::ingress_class_of(ingress) == "traefik")
      continue;  // Traefik applies none of these annotations to a host
    const auto hosts = hosts_of(ingress);
    if (!translation.run(ingress, [&] { merge(ingress, hosts); })) close(ingress, hosts);
  }
}

void IngressHosts::merge(const api::Object& ingress, const std::set<std::string>& hosts) {
  Annotations annotations(ingress);
  const bool is_canary = parse_boolean(nginx_option(ingress, annotations, "canary")) == true;
  const bool has_patterns = parse_boolean(nginx_option(ingress, annotations, "use-regex")) == true ||
                            !nginx_option(ingress, annotations, "rewrite-target").empty();
  const std::string refused = is_canary ? "" : refusal_for_host(ingress, annotations);
  const auto aliases = split_list(to_lower(nginx_option(ingress, annotations, "server-alias")));
  const bool has_upstream_tls = !is_canary && !nginx_option(ingress, annotations, "proxy-ssl-secret").empty();
  const std::string app_root = is_canary ? "" : nginx_option(ingress, annotations, "app-root");
  const std::string snippet = is_canary ? "" : nginx_option(ingress, annotations, "server-snippet");
  const std::string snippet_key = std::string(ingress.ns()) + " " + pki::sha256(snippet);
  Policy unused(translation_.steps);
  const auto certificates = read_client_certificates(ingress, annotations, translation_, unused);
  if (translation_.budget.is_exceeded()) return;
  const std::map<std::string, bool> secured = tls_hosts(ingress);
  for (const std::string& host : hosts) {
    HostSettings& settings = hosts_.at(host);
    if (!is_canary && find_by_host(secured, host) != nullptr) settings.with_tls.insert(tenant_of(ingress));
    if (has_patterns) settings.with_patterns.insert(tenant_of(ingress));
    if (settings.refused.empty()) settings.refused = refused;
    if (!settings.client_certificates) settings.client_certificates = certificates;
    if (certificates) settings.client_certificates_of.try_emplace(tenant_of(ingress), *certificates);
    if (!snippet.empty() && settings.server_snippets.size() < kSnippetsMax) {
      settings.server_snippets.try_emplace(snippet_key, ingress);
    } else if (!snippet.empty() && !settings.server_snippets.contains(snippet_key)) {
      settings.refused = "more than 16 different server snippets for one host";
    }
    if (has_upstream_tls) settings.upstream_tls.try_emplace(std::string(ingress.ns()), ingress);
    if (!app_root.empty() && settings.with_app_root.insert(tenant_of(ingress)).second)
      add_app_root(ingress, host, app_root);
  }
  const auto rules = networkingv1::Ingress(ingress).spec().rules();
  if (is_canary || rules.empty()) return;
  const std::string first_host = to_lower(rules.front().host());
  for (const std::string& alias : aliases) {
    if (!HostName::parse(alias)) {
      translation_.note(ingress, Diagnostic::Kind::kIgnored,
                        "mk's gateway ignores the server-alias " + alias +
                            ": it is not a host name or a wildcard such as *.shop.example");
    } else if (hosts.contains(first_host) && !hosts_.contains(alias) &&
               translation_.owners.may_serve(ingress.ns(), alias) &&
               translation_.budget.keep(kAliasBytes + alias.size())) {
      translation_.table.aliases.try_emplace(alias, first_host);
    }
  }
}

// nginx redirects "/" before it chooses a location, so the host needs no route for that path.
void IngressHosts::add_app_root(const api::Object& ingress, const std::string& host,
                                const std::string& root) {
  Policy policy(translation_.steps);
  if (!policy.add(spec::Redirect{.location = app_root_location(root)}).ok()) return;  // its paths report this
  policy.route.name = "ingress/" + ingress.key().str();
  policy.route.host = host;
  policy.route.type = Route::Path::kExact;
  translation_.table.routes.push_back(translation_.conclude(ingress, std::move(policy), {}));
}

// The other Ingresses of a host must not be served without a protection that this one may ask for.
void IngressHosts::close(const api::Object& ingress, const std::set<std::string>& hosts) {
  failed_.insert(ingress.key());
  const Annotations annotations(ingress);
  const auto has = [&](const char* name) {
    return annotations.peek(kNginxPrefix + std::string(name)).has_value();
  };
  if (!has("auth-tls-secret") && !has("server-snippet") &&
      std::ranges::none_of(api::kHostClosingAnnotations, has))
    return;
  for (const std::string& host : hosts)
    hosts_.at(host).refused = "the annotations of the Ingress " + ingress.key().str() + " for the whole host";
}

bool IngressHosts::reserve(const std::string& name) {
  return !translation_.table.aliases.contains(name) && hosts_.try_emplace(name).second;
}

void IngressHosts::share_tls_options() const {
  auto& options = translation_.table.edge.hosts;
  for (const auto& [alias, host] : translation_.table.aliases)
    if (const auto found = options.find(host); found != options.end()) {
      const net::HostTls of_host = found->second;
      options.try_emplace(alias, of_host).first->second.asks_for_certificate |= of_host.asks_for_certificate;
    }
}

}  // namespace mk::gateway
