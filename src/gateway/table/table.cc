#include "table/table.h"

#include <re2/re2.h>

#include <algorithm>
#include <tuple>

#include "mk/base/ip_set.h"
#include "mk/base/strings.h"
#include "table/match_budget.h"
#include "table/normalize.h"
#include "table/text.h"
#include "table/traefik_rule.h"

namespace mk::gateway {
namespace {

std::string_view without_slash(std::string_view path) {
  return path.ends_with('/') ? path.substr(0, path.size() - 1) : path;
}

bool fits_pattern(const std::shared_ptr<const re2::RE2>& pattern, std::string_view text) {
  return pattern && may_match(*pattern, text) &&
         re2::RE2::FullMatch(re2::StringPiece(text.data(), text.size()), *pattern);
}

// What is more exact is less.
std::pair<int, std::ptrdiff_t> rank_of_host(std::string_view host) {
  const bool wild = host.starts_with('*') || host.starts_with('.');
  if (host.starts_with('*')) host.remove_prefix(1);
  return {host.empty() ? 2 : wild ? 1 : 0, wild ? -static_cast<std::ptrdiff_t>(host.size()) : 0};
}

bool names_one(const Route& route) {
  return rank_of_host(route.host).first == 0;
}

bool fits_path(const Route& route, std::string_view path) {
  if (route.type == Route::Path::kExact) return path == route.path;
  if (route.type == Route::Path::kPattern) return fits_pattern(route.pattern, path);
  if (route.type == Route::Path::kPatternPrefix) {
    if (fits_pattern(route.pattern, path)) return true;
    const auto decoded = MatchBudget::allows(path.size()) ? decode_letters(path) : std::nullopt;
    return decoded && fits_pattern(route.pattern, *decoded);
  }
  const std::string_view above = without_slash(route.path);
  if (route.forbidden) return to_lower(path.substr(0, above.size())) == to_lower(above);
  if (route.type == Route::Path::kTextPrefix && path.starts_with(route.path)) return true;
  return path.starts_with(above) && (path.size() == above.size() || path[above.size()] == '/');
}

bool fits_value(const Value& wanted, const net::Request& request) {
  if (wanted.in_query && !MatchBudget::allows(request.query().size())) return false;
  const net::Query query(wanted.in_query ? request.query() : std::string_view());
  if (wanted.in_query ? !query.has(wanted.name) : !request.headers.has(wanted.name)) return false;
  const std::string_view found = wanted.in_query ? query.get(wanted.name) : request.headers.get(wanted.name);
  return wanted.pattern ? fits_pattern(wanted.pattern, found) : found == wanted.value;
}

// The routes that a lookup considers: those of one tenant, those that may serve a host, or all.
struct Scope {
  const std::string* only = nullptr;
  const TenantOrder* of_host = nullptr;

  bool has(const Route& route) const {
    if (only != nullptr) return route.tenant == *only;
    return of_host == nullptr || route.tenant.empty() || of_host->contains(route.tenant);
  }
  std::size_t place_of(const Route& route) const {
    return of_host != nullptr && of_host->contains(route.tenant) ? of_host->at(route.tenant) : SIZE_MAX;
  }
};

Scope scope_of_host(const Table& table, const std::string& host, int port) {
  const auto* found = is_web_port(port) ? find_by_host(table.tenants, host) : nullptr;
  return {nullptr, found == nullptr ? nullptr : &found->second};
}

const Route* first_that_fits(const std::vector<Route>& routes, const Asked& asked, Scope scope) {
  const auto before = [&](const Route& route) { return names_one(route) && route.host < asked.host; };
  auto at = std::partition_point(routes.begin(), routes.end(), before);
  for (; at != routes.end() && names_one(*at) && at->host == asked.host; ++at)
    if (scope.has(*at) && at->fits(asked)) return &*at;
  for (at = std::partition_point(at, routes.end(), names_one); at != routes.end(); ++at)
    if (scope.has(*at) && at->fits(asked)) return &*at;
  return nullptr;
}

// Traefik ranks a router by the length of its rule, which for an Ingress is Host(`a`) && PathPrefix(`/b`).
std::int64_t implied_priority(std::size_t host_size, std::size_t path_size, bool is_exact) {
  return static_cast<std::int64_t>((host_size == 0 ? 0 : host_size + 12) + path_size + (is_exact ? 8 : 14));
}

std::int64_t implied_priority(const Route& route) {
  return implied_priority(route.host.size(), route.path.size(), route.type == Route::Path::kExact);
}

// The routes that take one request.
class Candidates {
 public:
  Candidates(const Table& table, const Asked& asked, Scope scope)
      : table_(table), asked_(asked), scope_(scope), usual_(first_that_fits(table.routes, asked, scope)) {
    // An alias yields to a route that names the request's host at least as exactly.
    const auto* alias = find_by_host(table.aliases, asked.host);
    if (alias == nullptr || (usual_ != nullptr && rank_of_host(usual_->host) <= rank_of_host(alias->first)))
      return;
    aliased_.emplace(Asked{alias->second, asked.request, asked.door, asked.peer});
    const Route* route = first_that_fits(table.routes, *aliased_, scope);
    if (route != nullptr && route->host == aliased_->host) usual_ = route;
  }

  const Route* best() const {
    for (const Route& route : table_.ranked) {
      if (usual_ != nullptr && route.priority < implied_priority(*usual_)) break;
      if (seen_by(route) != nullptr) return &route;
    }
    return usual_;
  }

  // The tenant with the most specific route, and among equals the first one of the host. Only the operator's
  // priorities count here.
  const std::string& tenant() const {
    static const std::string kOperator;
    const Route *chosen = usual_, *of_operator = nullptr;
    Specificity most;
    if (usual_ != nullptr)
      most = {Specificity::of_host(usual_->host),
              Specificity::of_path(usual_->path, usual_->type == Route::Path::kExact)};
    for (const Route& route : table_.ranked) {
      const Asked* seen = seen_by(route);
      if (seen == nullptr || (route.priority == INT64_MIN && chosen != nullptr)) continue;
      if (route.tenant.empty() && of_operator == nullptr) of_operator = &route;
      const Specificity own = route.rule->specificity(*seen);
      if (chosen != nullptr &&
          (own < most || (own == most && scope_.place_of(route) >= scope_.place_of(*chosen))))
        continue;
      chosen = &route;
      most = own;
    }
    const std::int64_t implied =
        implied_priority(most.host == Specificity::kAnyHost ? 0 : asked_.host.size(), most.path + 1, false);
    if (chosen == nullptr || (of_operator != nullptr && of_operator->priority >= implied)) return kOperator;
    return chosen->tenant;
  }

 private:
  // The request as a ranked route takes it; nullptr if it does not. An alias must not lead past an
  // IngressRoute that protects a path of its host.
  const Asked* seen_by(const Route& route) const {
    if (!scope_.has(route)) return nullptr;
    for (const Asked* seen : {&asked_, aliased_ ? &*aliased_ : nullptr})
      if (seen != nullptr && route.has(seen->host, seen->door.port) && route.rule->matches(*seen))
        return seen;
    return nullptr;
  }

  const Table& table_;
  const Asked& asked_;
  const Scope scope_;
  const Route* usual_;
  std::optional<Asked> aliased_;
};

Scope scope_of_request(const Table& table, const Asked& asked) {
  if (!table.has_tenants) return {};
  return {&Candidates(table, asked, scope_of_host(table, asked.host, asked.door.port)).tenant()};
}

bool is_restricted(const Route* route) {
  return route != nullptr && (route->forbidden || route->guarded);
}

bool uses_machine_roots(const Route& route) {
  const auto uses = [](const Backend& to) {
    return to.proof && !to.proof->anybody && to.proof->ca_pem.empty();
  };
  const auto mirror_uses = [&](const std::vector<Mirror>& mirrors) {
    return std::any_of(mirrors.begin(), mirrors.end(), [&](const Mirror& each) { return uses(each.to); });
  };
  return mirror_uses(route.mirrors) || std::ranges::any_of(route.auth_servers, uses) ||
         std::any_of(route.backends.begin(), route.backends.end(),
                     [&](const Backend& each) { return uses(each) || mirror_uses(each.mirrors); });
}

}  // namespace

bool fits_host(std::string_view wanted, std::string_view host) {
  if (wanted.empty() || wanted == host) return true;
  if (wanted.starts_with('.')) return host.size() > wanted.size() && host.ends_with(wanted);
  if (!wanted.starts_with("*.")) return false;
  const auto dot = host.find('.');
  return dot != 0 && dot != std::string_view::npos && host.substr(dot) == wanted.substr(1);
}

void Route::compile_path() {
  if (type == Path::kPattern) pattern = make_pattern(path);
  if (type != Path::kPatternPrefix || !make_pattern(path)) return;
  // Another Ingress may have made an expression of a restricted path such as /c++, so it matches as text too.
  const std::string as_text = guarded || forbidden ? "|" + re2::RE2::QuoteMeta(normalize_escapes(path)) : "";
  pattern = make_pattern("(?i)(?:" + path + as_text + ").*");
}

bool Route::has(std::string_view asked_host, int port) const {
  return fits_host(host, asked_host) && std::find(ports.begin(), ports.end(), port) != ports.end() &&
         std::none_of(elsewhere.begin(), elsewhere.end(),
                      [asked_host](const std::string& each) { return fits_host(each, asked_host); });
}

bool Route::fits(const Asked& asked) const {
  return has(asked.host, asked.door.port) && fits_path(*this, asked.request.path()) &&
         (method.empty() || method == asked.request.method) &&
         std::all_of(values.begin(), values.end(),
                     [&asked](const Value& value) { return fits_value(value, asked.request); });
}

std::size_t Specificity::of_host(std::string_view host) {
  const auto [rank, size] = rank_of_host(host);
  return rank == 0 ? SIZE_MAX : rank == 1 ? kHostPattern + static_cast<std::size_t>(-size) : kAnyHost;
}

std::size_t Specificity::of_path(std::string_view path, bool is_exact) {
  return is_exact ? path.size() + 1 : without_slash(path).size();
}

const Route* Table::find(const Asked& asked) const {
  const Scope scope = scope_of_request(*this, asked);
  const Route* literal = Candidates(*this, asked, scope).best();
  if (!has_forbidden) return literal;
  net::Request resolved(asked.request.method, normalize_escapes(resolved_path(asked.request.path())));
  if (resolved.target == asked.request.path()) return literal;
  resolved.target.append("?").append(asked.request.query());
  resolved.headers = asked.request.headers;
  const Asked lenient{asked.host, resolved, asked.door, asked.peer};
  const Route* route = Candidates(*this, lenient, scope).best();
  if (!is_restricted(route) && has_tenants) {
    // A restricted route of another tenant takes the other spellings of its path too.
    const Scope other = scope_of_request(*this, lenient);
    route = Candidates(*this, lenient, other).best();
    if (is_restricted(route)) literal = Candidates(*this, asked, other).best();
  }
  if (!is_restricted(route)) return literal;
  // The backend gets the path as it was sent. If that belongs to another restricted route, neither route's
  // steps are enough.
  return !route->forbidden && literal != route && is_restricted(literal) ? nullptr : route;
}

void Table::note_restrictions() {
  has_forbidden = has_tenants = false;
  for (const auto* list : {&routes, &ranked}) {
    for (const Route& route : *list) {
      has_forbidden |= is_restricted(&route);
      has_tenants |= !route.tenant.empty();
    }
  }
}

std::vector<IpRange> sources_in(const std::vector<IpRange>& cluster_ranges,
                                const std::vector<IpAddress>& bridges) {
  std::vector<IpRange> out;
  for (const IpAddress& bridge : bridges)
    for (const IpRange& range : cluster_ranges)
      if (range.contains(bridge)) out.push_back({bridge, range.prefix});
  return out;
}

const Route* Table::find_tunnel(const std::string& host, int port) const {
  const Scope scope = scope_of_host(*this, host, port);
  // A tunnel takes all paths of a host, so it cannot share one.
  const auto found = std::ranges::find_if(tunnels, [&](const Route& route) {
    return (scope.of_host == nullptr || route.tenant.empty() || scope.place_of(route) == 0) &&
           route.has(host, port);
  });
  if (found == tunnels.end()) return nullptr;
  // Who names the host more exactly speaks HTTP there.
  const auto rank = rank_of_host(found->host);
  for (const Certificate& each : certificates)
    for (const auto& name : each.hosts)
      if (each.for_http && each.port == port && fits_host(name, host) && rank_of_host(name) < rank)
        return nullptr;
  return &*found;
}

// A port that any Gateway may ask for must not displace the spare port of another one.
bool Options::trusts(int port, std::string_view proxy) const {
  const auto lists = [proxy](const std::vector<IpRange>& ranges) {
    return !ranges.empty() && net::is_in_ranges(proxy, ranges);
  };
  return lists(trusted_proxies) || (port == kHttpPort && lists(http_proxies)) ||
         (port == kHttpsPort && lists(https_proxies));
}

bool Options::admits(int port, std::string_view client) const {
  return std::ranges::all_of(limits, [&](const ClientLimit& each) {
    return each.port != port || net::is_in_ranges(client.substr(0, client.find('%')), each.admitted);
  });
}

std::vector<IpRange> Options::proxy_protocol_at(int port) const {
  const auto found = proxy_protocol.find(port);
  if (found == proxy_protocol.end()) return {};
  IpSet out(found->second);
  for (const ClientLimit& each : limits)
    if (each.port == port) out = out.intersection(IpSet(each.admitted));
  return out.ranges();
}

std::string Options::proxy_protocol_text() const {
  const std::vector<IpRange> http = proxy_protocol_at(kHttpPort), https = proxy_protocol_at(kHttpsPort);
  if (http == https) return ranges_text(http);
  std::vector<std::string> items;
  items.reserve(http.size() + https.size());
  for (const IpRange& each : http) items.push_back("web=" + each.str());
  for (const IpRange& each : https) items.push_back("websecure=" + each.str());
  return join(items, ",");
}

void Options::read_proxy_protocol(std::string_view text) {
  for (const std::string_view item : split(text, ',')) {
    const auto range = IpRange::parse(item.substr(item.find('=') + 1));
    if (range && !item.starts_with("websecure=")) proxy_protocol[kHttpPort].push_back(*range);
    if (range && !item.starts_with("web=")) proxy_protocol[kHttpsPort].push_back(*range);
  }
}

void Table::bind_doors() {
  for (const Door& each : doors)
    if (space_of(each.port) != kNodePorts) bindings.push_back({each, own_port_name(each.port)});
  for (const Door& each : doors)
    if (space_of(each.port) == kNodePorts) bindings.push_back({each, "", each.port});
}

void Table::use_own_ports() {
  std::map<int, Endpoints> by_door;
  for (const Binding& each : bindings)
    if (is_web_port(each.door.port) && each.port != 0)
      by_door[each.door.port] = {endpoint_text("127.0.0.1", each.port)};
  for (Backend* each : backends())
    if (each->own_port != 0) each->endpoints = by_door[each->own_port];
}

std::vector<Backend*> Table::backends() {
  std::vector<Backend*> out;
  for (auto* list : {&routes, &ranked, &tunnels}) {
    for (Route& route : *list) {
      for (Backend& each : route.auth_servers) out.push_back(&each);
      for (Mirror& each : route.mirrors) out.push_back(&each.to);
      for (Backend& backend : route.backends) {
        out.push_back(&backend);
        for (Mirror& each : backend.mirrors) out.push_back(&each.to);
      }
    }
  }
  return out;
}

bool Table::needs_machine_roots() const {
  return std::any_of(routes.begin(), routes.end(), uses_machine_roots) ||
         std::ranges::any_of(ranked, uses_machine_roots) ||
         std::any_of(tunnels.begin(), tunnels.end(), uses_machine_roots);
}

bool Table::speaks_http(const std::string& host, int port) const {
  // Only a Gateway's tunnels keep unknown hosts from HTTP.
  const auto has_tunnel = [&](bool of_ingress) {
    return std::ranges::any_of(tunnels, [&](const Route& each) {
      return each.name.starts_with("ingress") == of_ingress && std::ranges::count(each.ports, port) > 0;
    });
  };
  if (has_tunnel(true) && !has_tunnel(false)) return true;
  // A listener for any host speaks for those that routes name: the others are nobody's.
  const auto is_named = [&](const OwnHost& each) {
    return !each.host.empty() && each.port == port && fits_host(each.host, host);
  };
  return std::any_of(own_hosts.begin(), own_hosts.end(), is_named) ||
         (port == kHttpsPort && find_by_host(aliases, host) != nullptr) ||
         std::ranges::any_of(ranked, [&](const Route& route) { return route.has(host, port); }) ||
         std::any_of(routes.begin(), routes.end(), [&](const Route& route) { return route.has(host, port); });
}

bool Table::are_together(const std::string& asked, const std::string& host, int port) const {
  if (asked.empty() || asked == host) return true;
  const auto owner = [this, port](const std::string& name) {
    const OwnHost* out = nullptr;
    for (const OwnHost& each : own_hosts)
      if (each.port == port && fits_host(each.host, name) &&
          (out == nullptr || rank_of_host(each.host) < rank_of_host(out->host)))
        out = &each;
    return out == nullptr ? std::string_view() : std::string_view(out->host);
  };
  return owner(asked) == owner(host);
}

void normalize_routes(std::vector<Route>& routes) {
  bool changed = false;
  for (Route& route : routes) {
    if (route.type == Route::Path::kPattern || route.type == Route::Path::kPatternPrefix) continue;
    std::string path = normalize_escapes(route.path);
    changed |= path != route.path;
    route.path = std::move(path);
  }
  if (changed) sort_routes(routes);
}

void sort_routes(std::vector<Route>& routes) {
  const auto rank = [](const Route& route) {
    const auto in_query = std::count_if(route.values.begin(), route.values.end(),
                                        [](const Value& each) { return each.in_query; });
    const auto more_first = [](auto size) { return -static_cast<std::ptrdiff_t>(size); };
    return std::tuple(rank_of_host(route.host), names_one(route) ? std::string_view(route.host) : "",
                      std::min(route.type, Route::Path::kPrefix),
                      more_first(without_slash(route.path).size()), route.method.empty(),
                      more_first(route.values.size() - static_cast<std::size_t>(in_query)), -in_query);
  };
  std::stable_sort(routes.begin(), routes.end(),
                   [&rank](const Route& one, const Route& other) { return rank(one) < rank(other); });
}

}  // namespace mk::gateway
