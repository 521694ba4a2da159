#include "ingress/isolation.h"

#include <algorithm>

#include "ingress/ingress_hosts.h"
#include "ingress/stream_routes.h"
#include "mk/base/strings.h"
#include "table/host_name.h"
#include "table/match_budget.h"
#include "table/traefik_rule.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kClaimBytes = 512;

// "*.shop.example" for both kinds of wildcards.
std::string shown_host(const std::string& host) {
  return host.starts_with('.') ? "*" + host : host;
}

class TenantReview {
 public:
  TenantReview(const RouteOwners& owners, Translation& translation)
      : translation_(translation), table_(translation.table), owners_(owners) {
    for (const auto& [host, tenants] : translation.owners.by_host()) {
      const auto dot = host.find('.', 2);
      for (const auto& [tenant, place] : tenants) {
        below_[""].insert(tenant);
        if (dot != std::string::npos) below_["*" + host.substr(dot)].insert(tenant);
      }
    }
  }

  void report_conflicts() const {
    for (const auto& [claim, first, is_refused] : translation_.owners.conflicts()) {
      const std::string host = shown_host(claim.host);
      if (is_refused && translation_.settings.reservation() == Enforcement::kEnforce) {
        translation_.note(claim.about, Diagnostic::Kind::kRefused,
                          "The host " + host +
                              " is not served for this namespace, because another namespace used it first "
                              "and the setting reserve-hosts is on",
                          kHostConflict);
      } else if (is_refused) {
        translation_.tolerate(claim.about, "Another namespace used the host " + host + " first",
                              "set reserve-hosts to false");
      } else if (!translation_.settings.is_trusted(claim.ns)) {
        translation_.note(first.about, Diagnostic::Kind::kIgnored,
                          "The namespace " + claim.ns + " also has routes for the host " + host +
                              ". The setting reserve-hosts would refuse them",
                          "HostShared");
      }
    }
  }

  void report_route(const Route& route) const {
    const api::Object about = owners_.find(route);
    // stream_conflicts.h has the rules for the routes of TCP and UDP.
    if (!about || route.forbidden || about.kind().ends_with("TCP") || about.kind().ends_with("UDP")) return;
    for (const StepDescription& step : route.steps)
      if (const auto* auth = std::get_if<spec::ForwardAuth>(step.get()); auth != nullptr && auth->is_loopback)
        report_auth_server(about, route, auth->target);
    if (route.tenant.empty()) return;
    const bool is_catch_all = route.host.empty() && (!route.rule || !route.rule->needs_named_host());
    if (is_catch_all && covers_others("", route.tenant))
      limit(about, "A route without a host name must not take the hosts that other namespaces name");
    for (const std::string& host : route.rule ? route.rule->hosts() : std::vector{route.host}) {
      if (host.starts_with('*') && covers_others(host, route.tenant))
        limit(about, "The wildcard " + host + " must not take the hosts that other namespaces name");
      const auto tenants = table_.tenants.find(host);
      if (route.rule && tenants != table_.tenants.end() && tenants->second.size() > 1 &&
          tenants->second.contains(route.tenant))
        limit(about, "A priority must not outrank the routes of other namespaces for the host " + host);
    }
  }

 private:
  bool covers_others(const std::string& wildcard, const std::string& tenant) const {
    const auto found = below_.find(wildcard);
    return found != below_.end() && found->second.size() > found->second.count(tenant);
  }

  void limit(const api::Object& about, const std::string& rule) const {
    if (translation_.settings.ranking() == Enforcement::kWarn) return translation_.tolerate(about, rule, "");
    translation_.note(about, Diagnostic::Kind::kIgnored,
                      rule + ", unless the setting trusted-namespaces lists " + std::string(about.ns()),
                      kHostConflict);
  }

  // The serving process refuses such a request whatever route takes it. This finds the usual case.
  void report_auth_server(const api::Object& about, const Route& route, const std::string& target) const {
    const Route* server = table_.find({route.host, net::Request("GET", target), {kHttpsPort, true}});
    if (server == nullptr || server->may_authenticate_for(route.tenant)) return;
    const std::string what = "A route of the namespace " + server->tenant + " answers auth-url",
                      cure = "list its Service in the setting shared-objects";
    if (translation_.settings.ranking() == Enforcement::kWarn)
      return translation_.tolerate(about, what, cure);
    translation_.note(about, Diagnostic::Kind::kRefused,
                      what + ", so every login fails. To permit this, " + cure);
  }

  Translation& translation_;
  const Table& table_;
  const RouteOwners& owners_;
  std::map<std::string, std::set<std::string>> below_;  // the tenants of the names that a wildcard covers
};

std::vector<Route*> every_route(Table& table) {
  std::vector<Route*> out;
  for (auto* list : {&table.routes, &table.ranked, &table.tunnels})
    for (Route& route : *list) out.push_back(&route);
  return out;
}

}  // namespace

void claim_hosts(const std::vector<api::Object>& ingresses, Translation& translation) {
  if (translation.settings.ranking() == Enforcement::kOff) return;
  const auto& routes = translation.environment.objects("IngressRoute");
  const auto& streams = translation.environment.objects("IngressRouteTCP");
  std::vector<HostClaim> claims = std::move(translation.table.claims);
  Shares shares(Budget::kTableMax / 2, count_namespaces({&ingresses, &routes, &streams}));
  const auto add = [&](const api::Object& about, const std::vector<std::string>& hosts) {
    const std::string ns(about.ns());
    for (const std::string& text : std::set(hosts.begin(), hosts.end()))
      if (const auto host = HostName::parse(text); host && shares.take(ns, kClaimBytes))
        claims.push_back({about, ns, host->text()});
  };
  for (const api::Object& each : ingresses) add(each, names_of_ingress(each));
  for (const api::Object& each : routes) add(each, names_of_ingress_route(each));
  for (const api::Object& each : streams) add(each, names_of_stream_route(each));
  translation.owners.decide(std::move(claims), translation.environment.reservations);
  if (translation.settings.reservation() != Enforcement::kOff)
    translation.report.reservations = translation.owners.reservations();
}

void isolate_tenants(const RouteOwners& owners, Translation& translation) {
  Table& table = translation.table;
  const std::vector<Route*> routes = every_route(table);
  const auto is_shared = [&translation](const Backend& backend) {
    return translation.settings.is_shared(backend.source.first);
  };
  std::set<std::string> tenants;
  for (Route* route : routes) {
    route->tenant = translation.owners.tenant_of(route->tenant);
    route->is_shared = translation.settings.crosses_namespaces ||
                       (!route->backends.empty() && std::ranges::all_of(route->backends, is_shared));
    tenants.insert(route->tenant);
  }
  table.tenants = translation.owners.by_host();
  for (const auto& [host, order] : table.tenants)
    if (host.ends_with(".local")) table.first_claims[host] = translation.owners.first_object(host);
  for (const auto& [alias, host] : table.aliases)
    if (const auto of_host = table.tenants.find(host); of_host != table.tenants.end())
      for (const auto& [tenant, place] : of_host->second)
        table.tenants[alias].try_emplace(tenant, table.tenants[alias].size());
  for (const auto& [host, order] : table.tenants)
    for (const auto& [tenant, place] : order) tenants.insert(tenant);
  table.note_restrictions();
  if (translation.settings.ranking() != Enforcement::kOff) {
    MatchBudget budget;  // the review looks up authentication servers, and only reports
    const MatchBudget::Scope scope(budget);
    const TenantReview review(owners, translation);
    review.report_conflicts();
    for (const Route* route : routes) review.report_route(*route);
  }
  if (translation.settings.ranking() == Enforcement::kEnforce && tenants.size() > 1) return;
  table.tenants.clear();
  for (Route* route : routes) route->tenant.clear();
  table.note_restrictions();
}

}  // namespace mk::gateway
