#include <algorithm>

#include "ingress/acme_names.h"
#include "ingress/dialects.h"
#include "ingress/traefik_fields.h"
#include "mk/base/strings.h"
#include "table/traefik_rule.h"

namespace mk::gateway {
namespace {

constexpr std::int64_t kWeightMax = 1'000'000;
constexpr std::size_t kServiceBytes = 512;  // while its route is built
constexpr FieldList kSpecFields{"spec", "l:entryPoints a:routes o:tls s:ingressClassName", true};
constexpr FieldList kTlsFields{"tls", "s:secretName o:options s:certResolver a:domains o:store", true};
constexpr FieldList kOptionFields{"tls.options", "s:name s:namespace", true};
constexpr FieldList kRouteFields{
    "a route", "s:kind s:match d:priority a:middlewares a:services s:syntax o:observability", true};
constexpr FieldList kServiceFields{"a service",
                                   "s:kind s:name s:namespace d:port s:scheme n:weight o:sticky "
                                   "b:passHostHeader b:nativeLB s:serversTransport"};

// In k3s, "web" is port 80 and "websecure" is port 443 with TLS.
std::vector<int> entry_ports(const api::Json& spec) {
  const auto names = api::strings(spec, "entryPoints");
  const bool takes_all =
      api::find(spec, "entryPoints") == nullptr || spec.at("entryPoints") == api::JsonArray();
  std::vector<int> out;
  if ((takes_all || std::ranges::count(names, "web") > 0) && api::find(spec, "tls") == nullptr)
    out.push_back(kHttpPort);
  if (takes_all || std::ranges::count(names, "websecure") > 0) out.push_back(kHttpsPort);
  return out;
}

// A route with middlewares whose rule cannot be read closes the hosts that it names. Otherwise a wider route
// might serve what it protects.
Result<TraefikRule> closing_rule(std::string& text) {
  std::vector<std::string> hosts;
  for (auto at = text.find("Host("); at != std::string::npos; at = text.find("Host(", text.find(')', at)))
    hosts.push_back(text.substr(at, text.find(')', at) + 1 - at));
  text = join(hosts, "||");
  return TraefikRule::parse(text);
}

std::int64_t priority_of(const api::Json& route) {
  const std::int64_t given = api::num(route, "priority");
  return given != 0 ? given : static_cast<std::int64_t>(api::str(route, "match").size());
}

// The routes are left out of the check of the spec, which would copy them once for each route.
void check_fields(const api::Json& spec, const api::Json& route, Policy& policy) {
  api::JsonObject rest;
  for (const auto& each : spec.as_object())
    if (each.key() != "routes") rest[each.key()] = each.value();
  const api::Json known = known_fields("the IngressRoute", rest, kSpecFields, policy);
  const api::Json tls = known_fields("the IngressRoute", api::object(known, "tls"), kTlsFields, policy);
  known_fields("the IngressRoute", api::object(tls, "options"), kOptionFields, policy);
  known_fields("the route", route, kRouteFields, policy);
}

void add_ranked_route(const api::Object& owner, const api::Json& written, std::size_t index,
                      Translation& translation) {
  const api::Json& spec = *api::find(owner.json(), "spec");
  const std::string ns(owner.ns());
  Policy policy(translation.steps);
  Route& route = policy.route;
  route.name = "ingressroute/" + owner.key().str() + "/" + std::to_string(index);
  route.ports = entry_ports(spec);
  route.rule_text = string_at(written, "match");
  route.priority = priority_of(written);
  auto rule = TraefikRule::parse(route.rule_text);
  if (!rule.ok()) {
    const std::string why = rule.error().message();
    policy.refuse("its rule", why);
    if (api::find(written, "middlewares") != nullptr) rule = closing_rule(route.rule_text);
    if (!rule.ok())
      return translation.note(owner, Diagnostic::Kind::kRefused,
                              "A route is not served, because its rule is invalid: " + why);
  }
  const std::vector<std::string> hosts = rule->hosts();
  route.rule = std::make_shared<const TraefikRule>(std::move(*rule));
  const api::Json* option = api::find(spec, "tls.options");
  const bool is_default = option == nullptr || api::str(*option, "name") == "default";
  begin_policy("tls.options",
               is_default ? api::Object() : translation.find_by_reference("TLSOption", *option, ns),
               translation, policy);
  check_fields(spec, written, policy);
  for (const api::Json& each : api::list(written, "middlewares"))
    add_middleware("the route", find_middleware("the route", each, ns, translation, policy), translation,
                   policy);
  for (const api::Json& each : api::list(written, "services"))
    if (each.is_object() && translation.budget.keep(kServiceBytes))
      add_route_service(owner, each, false, translation, policy);
  if (!api::str(spec, "tls.certResolver").empty() ||
      (api::find(spec, "tls") != nullptr && api::str(spec, "tls.secretName").empty() &&
       translation.settings.acme.is_automatic()))
    want_acme(translation, owner, hosts, spec);
  if (api::find(spec, "tls") == nullptr) want_acme_of_entry_point(translation, owner, route, hosts);
  translation.table.ranked.push_back(translation.conclude(owner, std::move(policy), hosts));
}

void add_ingress_route(const api::Object& owner, Translation& translation) {
  const api::Json* spec = api::find(owner.json(), "spec");
  if (spec == nullptr || !spec->is_object()) return;
  // The routes of other entry points, such as Traefik's dashboard, are not meant for ports 80 and 443.
  if (entry_ports(*spec).empty())
    return translation.note(owner, Diagnostic::Kind::kRefused,
                            "This IngressRoute is not served, because mk's gateway serves HTTP only at the "
                            "entry points web and websecure");
  if (api::find(*spec, "parentRefs") != nullptr)
    return translation.note(owner, Diagnostic::Kind::kRefused,
                            "This IngressRoute is not served, because parentRefs is not supported");
  const std::string secret = string_at(*spec, "tls.secretName");
  if (!secret.empty() && !translation.add_certificate(owner.ns(), {std::string(owner.ns()), secret}, {}))
    translation.note(owner, Diagnostic::Kind::kBroken,
                     "The TLS Secret " + secret + " does not exist, or has no valid certificate and key");
  std::size_t index = 0, read_per_route = 0;
  for (const auto& each : spec->as_object())
    if (each.key() != "routes") read_per_route += each.key().size() + api::to_json(each.value()).size();
  for (const api::Json& each : api::list(*spec, "routes"))
    if (each.is_object() && translation.budget.read(read_per_route))
      add_ranked_route(owner, each, index++, translation);
}

// Only a route with middlewares or TLS options can have a protection. No expression is compiled here.
void close_ingress_route(const api::Object& owner, Translation& translation) {
  const PatternCache no_patterns([](std::size_t) { return false; });
  const bool has_options = api::find(owner.json(), "spec.tls.options") != nullptr;
  std::vector<Route> routes;
  std::set<std::string> hosts;
  bool is_complete = true;
  for (const api::Json& written : api::list(owner.json(), "spec.routes")) {
    if (!has_options && api::find(written, "middlewares") == nullptr) continue;
    Route route;
    route.ports = entry_ports(*api::find(owner.json(), "spec"));
    route.rule_text = string_at(written, "match");
    route.priority = priority_of(written);
    auto rule = TraefikRule::parse(route.rule_text);
    is_complete = is_complete && rule.ok() && routes.size() < Closures::kRoutesMax;
    if (!rule.ok()) rule = closing_rule(route.rule_text);
    const auto named = rule.ok() ? rule->hosts() : std::vector<std::string>();
    hosts.insert(named.begin(), named.end());
    if (named.empty()) hosts.emplace();
    if (!is_complete) continue;
    route.rule = std::make_shared<const TraefikRule>(std::move(*rule));
    routes.push_back(std::move(route));
  }
  if (is_complete && translation.closures.close_routes(owner, std::move(routes))) return;
  for (const std::string& host : hosts) translation.closures.close_host(owner, host);
}

}  // namespace

void add_route_service(const api::Object& owner, const api::Json& service, bool may_be_shared,
                       Translation& translation, Policy& policy) {
  const std::string ns(owner.ns()), name = string_at(service, "name"),
                                    given = string_at(service, "namespace");
  if (name == "noop@internal") return;  // a middleware answers
  const api::Key key(given.empty() ? ns : given, name);
  const std::string source = "the Service " + key.str();
  if (name == "api@internal" || name == "dashboard@internal")
    return policy.refuse("Traefik's dashboard " + name,
                         "mk does not run Traefik; `mk console` shows the routes");
  if (api::str(service, "kind") == "TraefikService" || name.find('@') != std::string::npos)
    return policy.refuse("the TraefikService " + name, "this kind is not supported");
  if (key.ns != ns && !translation.may_cross(ns) && !(may_be_shared && translation.settings.is_shared(key)))
    return policy.refuse(source, std::string("it is in another namespace; see the setting ") +
                                     (may_be_shared ? "shared-objects" : "trusted-namespaces"));
  known_fields(source, service, kServiceFields, policy);
  PortReference port(parse_int(api::str(service, "port")).value_or(api::num(service, "port")));
  if (port.number == 0) port.name = api::str(service, "port");
  Backend& backend = policy.route.backends.emplace_back(translation.backend(owner, key, port));
  backend.weight = std::clamp<std::int64_t>(api::num(service, "weight", 1), 0, kWeightMax);
  const api::Object found = translation.world.service(key);
  if (!found) return;
  if (is_https_port(find_port(found, port)) || port.number == kHttpsPort) backend.proof = unverified_tls("");
  const std::string transport = string_at(service, "serversTransport");
  apply_service_options(service, found,
                        transport.empty() ? api::Object()
                                          : translation.find_by_reference(
                                                "ServersTransport", {{"name", api::text(transport)}}, ns),
                        translation, policy, backend);
}

std::vector<std::string> names_of_ingress_route(const api::Object& route) {
  std::vector<std::string> out;
  const api::Json* spec = api::find(route.json(), "spec");
  if (spec == nullptr || !spec->is_object() || entry_ports(*spec).empty()) return out;
  for (const api::Json& each : api::list(*spec, "routes"))
    for (std::string& host : TraefikRule::hosts_in(api::str(each, "match"))) out.push_back(std::move(host));
  return out;
}

void add_ingress_routes(Translation& translation) {
  std::vector<api::Object> owners = translation.environment.objects("IngressRoute");
  sort_by_age(owners);
  for (const api::Object& each : owners)
    if (!translation.run(each, [&] { add_ingress_route(each, translation); }))
      close_ingress_route(each, translation);
}

}  // namespace mk::gateway
