#include "ingress/closures.h"

#include <algorithm>

#include "mk/base/strings.h"
#include "table/traefik_rule.h"

namespace mk::gateway {
namespace {

bool overlaps(const std::set<std::string>& hosts, const std::string& host) {
  if (host.empty() || hosts.contains("") || hosts.contains(host)) return true;
  if (!host.starts_with('*')) return hosts.contains("*" + host.substr(std::min(host.find('.'), host.size())));
  return std::ranges::any_of(hosts, [&host](const std::string& each) { return fits_host(host, each); });
}

}  // namespace

bool Closures::close_routes(const api::Object& object, std::vector<Route> routes) {
  std::size_t bytes = 0;
  for (Route& route : routes) {
    route.name = to_lower(object.kind()) + "/" + object.key().str();
    route.tenant = object.ns();
    route.forbidden = true;
    bytes += route_bytes(route);
  }
  if (routes.size() > kRoutesMax || !shares_.take(std::string(object.ns()), bytes)) return false;
  for (Route& route : routes) (route.rule ? table_.ranked : table_.routes).push_back(std::move(route));
  return true;
}

void Closures::close_host(const api::Object& object, const std::string& host) {
  const bool is_new = hosts_[std::string(object.ns())].insert(host).second;
  // This route only turns a 404 into a 403, so it must not take requests from any other.
  if (!is_new || host.empty()) return;
  Route route;
  route.host = host;
  route.rule_text = "PathPrefix(`/`)";
  route.rule = std::make_shared<const TraefikRule>(TraefikRule::parse(route.rule_text).value());
  route.priority = INT64_MIN;
  close_routes(object, {std::move(route)});
}

void Closures::apply() {
  if (hosts_.empty()) return;
  for (auto* routes : {&table_.routes, &table_.ranked})
    for (Route& route : *routes) route.forbidden = route.forbidden || is_closed(route);
}

bool Closures::is_closed(const Route& route) const {
  const auto name = split(route.name, '/');  // kind, namespace and name
  const auto closed = name.size() < 3 ? hosts_.end() : hosts_.find(name[1]);
  if (closed == hosts_.end()) return false;
  std::vector<std::string> hosts = route.rule ? route.rule->hosts() : std::vector<std::string>();
  if (hosts.empty()) hosts = {route.host};
  return std::ranges::any_of(hosts, [&](const std::string& host) { return overlaps(closed->second, host); });
}

}  // namespace mk::gateway
