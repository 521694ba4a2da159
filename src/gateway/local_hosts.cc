#include "local_hosts.h"

#include <algorithm>

#include "gateway_api/own_addresses.h"
#include "mk/api/gateway_service.h"
#include "mk/api/local_names.h"
#include "table/traefik_rule.h"

namespace mk::gateway {
namespace {

// A route of a Gateway with an address of its own is reached through that Gateway's Service.
api::Key service_of_route(const Table& table, const Route& route) {
  for (const OwnAddress& own : table.own_addresses)
    if (!route.ports.empty() && own.ports.contains(route.ports.front())) return service_key_of(own.gateway);
  return {api::kGatewayNamespace, api::kGatewayService};
}

api::LocalNameMap services_of_local_hosts(const Table& table) {
  api::LocalNameMap out;
  for (const auto* routes : {&table.routes, &table.ranked, &table.tunnels})
    for (const Route& route : *routes)
      for (const std::string& host : route.rule ? route.rule->hosts() : std::vector{route.host})
        if (api::is_local_name(host) && !out.contains(host)) out[host] = service_of_route(table, route);
  for (const auto& [alias, host] : table.aliases)
    if (api::is_local_name(alias)) out.try_emplace(alias, service_of_route(table, Route()));
  return out;
}

}  // namespace

std::string describe_local_hosts(const Table& table, const api::Objects& all_services,
                                 std::vector<Diagnostic>& findings) {
  api::LocalNameMap services = services_of_local_hosts(table), out;
  const auto first_of = [&table](const std::string& host) {
    const auto found = table.first_claims.find(host);
    return found == table.first_claims.end() ? api::Object() : found->second;
  };
  // The namespaces take turns, so that one cannot crowd out the others.
  std::map<std::string, std::size_t> counts;
  for (const api::Object& each : all_services)
    if (!services.empty() && api::asks_for_local_names(each))
      counts[std::string(each.ns())] += api::asked_local_names(each).size();
  std::vector<std::pair<std::size_t, std::string>> turns;
  for (const auto& [host, service] : services) {
    const api::Object first = first_of(host);
    turns.emplace_back(first ? counts[std::string(first.ns())]++ : 0, host);
  }
  std::ranges::sort(turns);
  std::set<std::string> told;
  for (const auto& [turn, host] : turns) {
    if (turn < api::kLocalNamesOfNamespaceMax && out.size() < api::kLocalNamesMax)
      out[host] = services[host];
    else if (const api::Object first = first_of(host); first && told.emplace(first.ns()).second)
      findings.push_back(
          {first, Diagnostic::Kind::kIgnored,
           "The name " + host +
               " is not announced, because a namespace may have 32 local names and a cluster 256",
           "LimitExceeded"});
  }
  return api::local_names_text(out);
}

}  // namespace mk::gateway
