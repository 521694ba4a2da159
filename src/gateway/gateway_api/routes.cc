#include "gateway_api/routes.h"

#include <algorithm>
#include <cstdint>

namespace mk::gateway {

using api::Json;
using api::Object;

namespace {

bool have_common(const std::vector<std::string>& some, const std::vector<std::string>& others) {
  return std::any_of(some.begin(), some.end(), [&others](const std::string& one) {
    return std::any_of(others.begin(), others.end(),
                       [&one](const std::string& other) { return covers(one, other) || covers(other, one); });
  });
}

// HTTPRoutes and GRPCRoutes share no host of a listener.
bool is_taken(const Listener& listener, const std::string& kind, const std::vector<std::string>& hosts) {
  return std::any_of(listener.hosts.begin(), listener.hosts.end(), [&](const auto& before) {
    return before.first != kind && have_common(before.second, hosts);
  });
}

constexpr std::size_t kNoGateway = SIZE_MAX;
constexpr std::size_t kHostBytes = 256;

void show_certificate(const pki::KeyPair& pair, Backend& backend) {
  for (Mirror& each : backend.mirrors) show_certificate(pair, each.to);
  if (!backend.proof) return;
  net::ServerProof proof = *backend.proof;
  proof.own_certificate_pem = pair.certificate_pem;
  proof.own_key_pem = pair.key_pem;
  backend.proof = std::make_shared<const net::ServerProof>(std::move(proof));
}

}  // namespace

RouteReader::RouteReader(std::string kind, Object route, const Rules& rules, std::vector<Parent>& parents,
                         const GatewayWorld& world)
    : kind_(std::move(kind)),
      route_(std::move(route)),
      rules_(rules),
      parents_(parents),
      world_(world),
      hostnames_(api::strings(route_.json(), "spec.hostnames")) {}

bool RouteReader::has_parent() {
  return std::ranges::any_of(api::list(route_.json(), "spec.parentRefs"),
                             [this](const Json& ref) { return find_parent(ref) != nullptr; });
}

void RouteReader::withdraw() {
  for (Listener* listener : std::exchange(attached_, {})) {
    --listener->attached;
    listener->hosts.pop_back();
  }
}

Object RouteReader::judge() {
  const api::JsonArray& before = api::list(route_.json(), "status.parents");
  api::JsonArray parents;
  for (const Json& each : before)
    if (api::str(each, "controllerName") != kGatewayController) parents.push_back(each);
  for (const Json& ref : api::list(route_.json(), "spec.parentRefs"))
    if (Parent* parent = find_parent(ref)) parents.push_back(judge_parent(ref, *parent));
  if (parents.empty() && api::find(route_.json(), "status") == nullptr) return route_;
  return route_.with([&parents](Json& json) {
    json.as_object()["status"] = api::JsonObject{{"parents", std::move(parents)}};
  });
}

void RouteReader::add_routes(Table& out) const {
  for (const Route& each : rules_.routes) {
    for (const auto& [way, ports] : ways_) {
      Route route = each;
      route.host = way.host;
      route.elsewhere = way.elsewhere;
      route.decrypted = way.decrypted;
      route.tenant = way.tenant;
      route.ports.assign(ports.begin(), ports.end());
      if (way.gateway != kNoGateway) {
        const pki::KeyPair& pair = *parents_[way.gateway].certificate;
        for (Backend& backend : route.backends) show_certificate(pair, backend);
        for (Mirror& mirror : route.mirrors) show_certificate(pair, mirror.to);
      }
      if (!world_.budget->keep(route)) return;
      (is_tunnel() ? out.tunnels : out.routes).push_back(std::move(route));
    }
  }
  for (const auto& [way, ports] : ways_)
    if (!way.host.empty() && (ports.contains(kHttpPort) || ports.contains(kHttpsPort)))
      out.claims.push_back({route_, way.tenant, way.host});
}

Parent* RouteReader::find_parent(const Json& ref) {
  if (api::str(ref, "group", kGatewayGroup) != kGatewayGroup) return nullptr;
  const auto found = std::find_if(parents_.begin(), parents_.end(), [&](const Parent& each) {
    return each.kind == api::str(ref, "kind", "Gateway") && each.object.name() == api::str(ref, "name") &&
           each.object.ns() == api::str(ref, "namespace", route_.ns());
  });
  return found == parents_.end() ? nullptr : &*found;
}

// To what the route and the parent's listeners have in common.
Fault RouteReader::attach(const Json& ref, Parent& parent) {
  bool is_named = false, is_allowed = false, is_late = false;
  std::vector<std::pair<Listener*, std::vector<std::string>>> found;
  for (Listener& listener : parent.listeners) {
    const auto section = api::str(ref, "sectionName");
    const auto port = api::num(ref, "port", listener.port);
    if ((!section.empty() && section != listener.name) || port != listener.port) continue;
    is_named = true;
    if (!listener.takes(kind_) ||
        !selects_namespace(&listener.allowed, "Same", parent.object.ns(), route_.ns(), world_))
      continue;
    is_allowed = true;
    auto hosts = listener.common_hosts(hostnames_);
    if (hosts.empty()) continue;
    if (is_taken(listener, kind_, hosts)) {
      is_late = true;
    } else {
      found.emplace_back(&listener, std::move(hosts));
    }
  }
  if (!is_named) return {"NoMatchingParent", "the " + parent.kind + " has no such listener"};
  if (!is_allowed) return {"NotAllowedByListeners", "no listener allows a " + kind_ + " of this namespace"};
  if (found.empty() && is_late)
    return {"HostnameConflict", "an older route of another kind has one of these hostnames"};
  if (found.empty()) return {"NoMatchingListenerHostname", "no listener has one of these hostnames"};
  if (rules_.unsupported) return rules_.unsupported;
  for (auto& [listener, hosts] : found) {
    if (!world_.budget->keep(kHostBytes * hosts.size())) break;
    if (!parent.refused && listener->works()) lead(*listener, parent, hosts);
    listener->hosts.emplace_back(kind_, std::move(hosts));
    ++listener->attached;
    attached_.push_back(listener);
  }
  return {};
}

void RouteReader::lead(const Listener& listener, const Parent& parent,
                       const std::vector<std::string>& hosts) {
  const std::vector<std::string> others = hosts_of_others(listener, parent, parents_);
  const Parent& gateway = parents_[parent.gateway];
  for (const auto& host : hosts) {
    Way way{host, {}, is_tunnel() && listener.decrypts, gateway.certificate ? parent.gateway : kNoGateway};
    way.tenant = gateway.object.ns();
    bool is_elsewhere = false;
    for (const auto& other : others) {
      is_elsewhere = is_elsewhere || covers(other, host);
      if (covers(host, other)) way.elsewhere.push_back(other);
    }
    if (!is_elsewhere && world_.budget->read(kHostBytes * way.elsewhere.size()))
      ways_[std::move(way)].insert(listener.door);
  }
  if (!is_tunnel() || listener.decrypts)
    gateways_.emplace(std::string(gateway.object.ns()), std::string(gateway.object.name()));
}

Json RouteReader::judge_parent(const Json& ref, Parent& parent) {
  Conditions conditions(said_before(api::list(route_.json(), "status.parents"), "parentRef", ref),
                        route_.generation(), world_.now);
  const Fault fault = attach(ref, parent);
  const Fault& unresolved = rules_.unresolved;
  conditions.add("Accepted", fault);
  conditions.add("ResolvedRefs", unresolved);
  return api::JsonObject{
      {"parentRef", ref}, {"controllerName", kGatewayController}, {"conditions", conditions.all()}};
}

}  // namespace mk::gateway
