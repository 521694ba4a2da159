#include "gateway_api/parents.h"

#include <algorithm>
#include <set>

#include "mk/base/hash.h"

namespace mk::gateway {

using api::Json;
using api::Object;

namespace {

// What a Gateway asks for that there is not.
Fault find_unsupported(const Object& gateway) {
  const Json& json = gateway.json();
  for (const Json& each : api::list(json, "spec.addresses"))
    if (const auto value = api::str(each, "value");
        !value.empty() && (api::str(each, "type", "IPAddress") != "IPAddress" || !IpAddress::parse(value)))
      return {"UnsupportedAddress", "spec.addresses supports only the type IPAddress"};
  if (api::find(json, "spec.infrastructure.parametersRef") != nullptr)
    return {"InvalidParameters", "parametersRef is not supported"};
  if (api::find(json, "spec.tls.frontend") != nullptr)
    return {"InvalidParameters", "client certificate validation is not supported"};
  return {};
}

// The space follows from the name, so that other Gateways do not change it.
void read_addresses(Parent& gateway, std::set<int>& used_spaces, const GatewayWorld& world) {
  constexpr int kCount = kPortSpaces - kFirstOwnAddress;
  for (const Json& each : api::list(gateway.object.json(), "spec.addresses"))
    if (const auto address = IpAddress::parse(api::str(each, "value")))
      gateway.requested.push_back(address->str());
  if (gateway.requested.empty() && !world.gives_own_addresses) return;
  if (used_spaces.size() == kCount) {
    gateway.refused = {"NoResources", "too many Gateways have their own address"};
    return;
  }
  auto offset = static_cast<int>(hash64(gateway.object.key().str(), 0) % kCount);
  while (!used_spaces.insert(offset).second) offset = (offset + 1) % kCount;
  gateway.space = kFirstOwnAddress + offset;
  gateway.given =
      given_addresses(gateway.object, gateway.requested, world.world.service(service_key_of(gateway.object)));
}

void read_certificate(Parent& gateway, const GatewayWorld& world);

void read_listeners(Parent& parent, const GatewayWorld& world) {
  const Fault fault = world.run(parent.object, [&] {
    for (const Json& each : api::list(parent.object.json(), "spec.listeners"))
      if (world.budget->keep(sizeof(Listener)))
        parent.listeners.push_back(read_listener(parent.kind, parent.object, each, parent.space, world));
    if (parent.kind == "Gateway") read_certificate(parent, world);
  });
  if (!fault) return;
  parent.refused = fault;
  parent.listeners.clear();
  parent.certificate.reset();
}

bool belongs_to(const Object& set, const Object& gateway) {
  const Json& json = set.json();
  return api::str(json, "spec.parentRef.group", kGatewayGroup) == kGatewayGroup &&
         api::str(json, "spec.parentRef.kind", "Gateway") == "Gateway" &&
         api::str(json, "spec.parentRef.name") == gateway.name() &&
         api::str(json, "spec.parentRef.namespace", set.ns()) == gateway.ns();
}

Parent read_set(const Object& set, std::size_t number, const Parent& gateway, const GatewayWorld& world) {
  Parent out{"ListenerSet", set, number, {}, {}, {}, {}, gateway.space};
  const Json* allowed = api::find(gateway.object.json(), "spec.allowedListeners.namespaces");
  if (!selects_namespace(allowed, "None", gateway.object.ns(), set.ns(), world)) {
    out.refused = {"NotAllowed", "the Gateway's allowedListeners do not select this namespace"};
  } else {
    if (gateway.refused) out.refused = {"ParentNotAccepted", "the Gateway is not accepted"};
    read_listeners(out, world);
  }
  return out;
}

constexpr const char* kClientCertificate = "spec.tls.backend.clientCertificateRef";

void read_certificate(Parent& gateway, const GatewayWorld& world) {
  const Json* ref = api::find(gateway.object.json(), kClientCertificate);
  if (ref == nullptr) return;
  auto found = find_certificate_of(gateway.kind, gateway.object, *ref, world, "InvalidClientCertificateRef",
                                   gateway.unresolved);
  if (found && world.budget->keep(*found)) gateway.certificate = std::move(found->pair);
}

// What can be told apart by hosts shares a port.
std::string_view sort_of(const Listener& listener) {
  return listener.encrypted() ? "TLS" : std::string_view(listener.protocol);
}

// Who was there first keeps the port, or its host on it. The Gateways at the nodes' addresses share the
// ports.
void find_conflicts(std::vector<Parent>& all) {
  std::vector<std::pair<std::size_t, const Listener*>> before;  // with their Gateways
  for (Parent& parent : all) {
    for (Listener& listener : parent.listeners) {
      for (const auto& [gateway, other] : before) {
        if (other->door != listener.door) continue;
        const bool is_own = gateway == parent.gateway;
        if (sort_of(*other) != sort_of(listener) && (is_own || !listener.refused)) {
          listener.refused = {"ProtocolConflict", "the port is already used for " + other->protocol};
          listener.conflicts = true;
        } else if (is_own && !listener.refused && other->hostname == listener.hostname) {
          listener.refused = {"HostnameConflict", "another listener has this port for the same hostname"};
          listener.conflicts = true;
        }
        if (listener.conflicts) break;
      }
      if (!listener.refused && !parent.refused) before.emplace_back(parent.gateway, &listener);
    }
  }
}

Object with_status_of(const Object& object, api::JsonObject status) {
  return object.with([&status](Json& json) { json.as_object()["status"] = std::move(status); });
}

api::JsonArray status_of_listeners(const Parent& parent, const std::string& now) {
  api::JsonArray out;
  for (const Listener& each : parent.listeners) out.push_back(each.status(parent.object, now));
  return out;
}

}  // namespace

bool Parent::works() const {
  return !refused &&
         std::any_of(listeners.begin(), listeners.end(), [](const Listener& each) { return each.works(); });
}

std::vector<Parent> read_parents(const GatewayWorld& world) {
  std::vector<Object> gateways = world.all("Gateway"), sets = world.all("ListenerSet");
  sort_by_age(gateways);
  sort_by_age(sets);
  std::vector<Parent> out;
  std::set<int> used_spaces;
  for (const Object& object : gateways) {
    const std::size_t number = out.size();
    Parent gateway{"Gateway", object, number, find_unsupported(object), {}, {}, {}};
    read_addresses(gateway, used_spaces, world);
    read_listeners(gateway, world);
    out.push_back(std::move(gateway));
    for (const Object& set : sets)
      if (belongs_to(set, object)) out.push_back(read_set(set, number, out[number], world));
  }
  find_conflicts(out);
  return out;
}

std::vector<std::string> hosts_of_others(const Listener& listener, const Parent& parent,
                                         const std::vector<Parent>& all) {
  std::vector<std::string> out;
  const std::string own = as_host(listener.hostname);
  for (const Parent& other : all) {
    if (other.gateway != parent.gateway || other.refused) continue;
    for (const Listener& each : other.listeners) {
      const std::string host = as_host(each.hostname);
      if (!each.refused && each.port == listener.port && host != own && covers(own, host))
        out.push_back(host);
    }
  }
  return out;
}

Object judge_gateway(const Parent& gateway, const std::vector<Parent>& all, const GatewayWorld& world) {
  const Json& json = gateway.object.json();
  Conditions conditions(api::list(json, "status.conditions"), gateway.object.generation(), world.now);
  const auto accepted = std::count_if(gateway.listeners.begin(), gateway.listeners.end(),
                                      [](const Listener& each) { return !each.refused; });
  const bool are_all = accepted == static_cast<std::ptrdiff_t>(gateway.listeners.size());
  if (gateway.refused) {
    conditions.add("Accepted", false, gateway.refused.reason, gateway.refused.message);
  } else {
    conditions.add("Accepted", accepted > 0, are_all ? "Accepted" : "ListenersNotValid",
                   are_all ? "" : "see the listeners' conditions");
  }
  if (api::find(json, kClientCertificate) != nullptr) {
    const Fault& missing = gateway.unresolved;
    conditions.add("ResolvedRefs", missing);
  }
  int sets = 0;
  bool works = false;
  std::set<int> ports;
  for (const Parent& each : all) {
    if (each.gateway != gateway.gateway || !each.works()) continue;
    works = true;
    if (each.kind != gateway.kind) ++sets;
    for (const Listener& listener : each.listeners)
      if (listener.works()) ports.insert(static_cast<int>(listener.port));
  }
  std::vector<std::string> before;
  for (const Json& each : api::list(json, "status.addresses")) before.emplace_back(api::str(each, "value"));
  api::JsonArray addresses;
  if (works)
    for (const auto& each : gateway.space == kNodePorts
                                ? world.addresses(std::move(before), {ports.begin(), ports.end()})
                                : gateway.given.addresses)
      addresses.push_back(api::JsonObject{{"type", "IPAddress"}, {"value", api::text(each)}});
  if (works && gateway.given.missing) {
    conditions.add("Programmed", gateway.given.missing);
  } else if (works && addresses.empty()) {
    conditions.add("Programmed", false, "AddressNotAssigned", "no node has opened the Gateway's ports");
  } else {
    conditions.add("Programmed", works, works ? "Programmed" : "Invalid",
                   works ? "" : "no listener is programmed");
  }
  api::JsonObject status{{"conditions", conditions.all()},
                         {"attachedListenerSets", sets},
                         {"listeners", status_of_listeners(gateway, world.now)}};
  if (!addresses.empty()) status["addresses"] = std::move(addresses);
  return with_status_of(gateway.object, std::move(status));
}

Object judge_listener_set(const Parent& set, const GatewayWorld& world) {
  Conditions conditions(api::list(set.object.json(), "status.conditions"), set.object.generation(),
                        world.now);
  Fault fault = set.refused;
  if (!fault && !set.works()) fault = {"ListenersNotValid", "see the listeners' conditions"};
  conditions.add("Accepted", fault);
  conditions.add("Programmed", fault);
  api::JsonObject status{{"conditions", conditions.all()}};
  if (!set.listeners.empty()) status["listeners"] = status_of_listeners(set, world.now);
  return with_status_of(set.object, std::move(status));
}

}  // namespace mk::gateway
