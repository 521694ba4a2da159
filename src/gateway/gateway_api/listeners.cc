#include "gateway_api/listeners.h"

#include <algorithm>
#include <iterator>

#include "mk/api/selector.h"
#include "mk/base/strings.h"

namespace mk::gateway {

using api::Json;
using api::Object;

namespace {

constexpr int kPrivileged = 1024;

std::string text_at(const Json& json, std::string_view path, std::string_view fallback = {}) {
  return std::string(api::str(json, path, fallback));
}

std::vector<std::string> kinds_of(std::string_view protocol) {
  if (protocol == "TLS") return {"TLSRoute"};
  if (protocol == "TCP") return {"TCPRoute"};
  if (protocol == "HTTP" || protocol == "HTTPS") return {"HTTPRoute", "GRPCRoute"};
  return {};
}

Fault judge_port(const Listener& listener, const Json& json) {
  if (kinds_of(listener.protocol).empty())
    return {"UnsupportedProtocol", "the supported protocols are HTTP, HTTPS, TLS and TCP"};
  const bool is_of_nodes = space_of(listener.door) == kNodePorts;
  if (is_of_nodes && listener.port < kPrivileged &&
      (listener.protocol == "TCP" || listener.port != (listener.encrypted() ? kHttpsPort : kHttpPort)))
    return {"PortUnavailable",
            "the only supported ports below 1024 are 80 for HTTP, and 443 for HTTPS and TLS"};
  if (is_of_nodes && is_cluster_port(listener.door))
    return {"PortUnavailable", "this port is reserved for the cluster"};
  if (!api::object(json, "tls.options").empty()) return {"UnsupportedValue", "tls.options is not supported"};
  return {};
}

Fault find_certificates(const std::string& kind, const Object& owner, const Json& json,
                        const GatewayWorld& world, Listener& out) {
  for (const Json& ref : api::list(json, "tls.certificateRefs")) {
    Fault fault;
    auto found = find_certificate_of(kind, owner, ref, world, "InvalidCertificateRef", fault);
    if (!found) return fault;
    if (out.hostname.empty()) {
      found->hosts.emplace_back();
    } else {
      found->hosts = {out.hostname};
    }
    found->port = out.door;
    found->for_http = out.protocol == "HTTPS";
    if (!world.budget->keep(*found)) break;
    out.certificates.push_back(std::move(*found));
  }
  return {};
}

}  // namespace

bool is_granted(const std::vector<Object>& grants, const Reference& reference) {
  if (reference.from_ns == reference.ns) return true;
  return std::any_of(grants.begin(), grants.end(), [&reference](const Object& grant) {
    if (grant.ns() != reference.ns) return false;
    const auto& from = api::list(grant.json(), "spec.from");
    const auto& to = api::list(grant.json(), "spec.to");
    return std::any_of(from.begin(), from.end(),
                       [&reference](const Json& each) {
                         return api::str(each, "group") == kGatewayGroup &&
                                api::str(each, "kind") == reference.from_kind &&
                                api::str(each, "namespace") == reference.from_ns;
                       }) &&
           std::any_of(to.begin(), to.end(), [&reference](const Json& each) {
             const auto name = api::str(each, "name");
             return api::str(each, "group") == reference.group && api::str(each, "kind") == reference.kind &&
                    (name.empty() || name == reference.name);
           });
  });
}

std::optional<Certificate> find_certificate_of(const std::string& kind, const Object& owner, const Json& ref,
                                               const GatewayWorld& world, const char* invalid, Fault& fault) {
  const Reference reference{kind,
                            std::string(owner.ns()),
                            text_at(ref, "group"),
                            text_at(ref, "kind", "Secret"),
                            text_at(ref, "namespace", owner.ns()),
                            text_at(ref, "name")};
  const api::Key key(reference.ns, reference.name);
  if (!reference.group.empty() || reference.kind != "Secret") {
    fault = {invalid, "a certificate reference must be a Secret, not a " + reference.kind};
  } else if (!is_granted(world.all("ReferenceGrant"), reference)) {
    fault = {"RefNotPermitted",
             "no ReferenceGrant in the target namespace permits the use of Secret " + key.str()};
  } else if (auto found = find_certificate(key, world.world)) {
    return found;
  } else {
    fault = {invalid,
             "Secret " + key.str() + " is not a kubernetes.io/tls Secret with a certificate and its key"};
  }
  return std::nullopt;
}

bool selects_namespace(const Json* namespaces, std::string_view usual, std::string_view own,
                       std::string_view asked, const GatewayWorld& world) {
  const auto from = namespaces == nullptr ? usual : api::str(*namespaces, "from", usual);
  if (from == "All") return true;
  if (from == "Same") return asked == own;
  if (from != "Selector") return false;
  const auto selector = api::LabelSelector::from_json(api::find(*namespaces, "selector"));
  const Object ns = world.ns(std::string(asked));
  return selector.ok() && ns && selector->matches(ns);
}

std::string as_host(const std::string& hostname) {
  return hostname.starts_with('*') ? hostname.substr(1) : hostname;
}

bool covers(std::string_view outer, std::string_view inner) {
  return outer.empty() || outer == inner ||
         (outer.starts_with('.') && inner.size() > outer.size() && inner.ends_with(outer));
}

bool Listener::takes(std::string_view kind) const {
  return std::find(kinds.begin(), kinds.end(), kind) != kinds.end();
}

std::vector<std::string> Listener::common_hosts(const std::vector<std::string>& hostnames) const {
  const std::string own = as_host(hostname);
  if (hostnames.empty()) return {own};
  std::vector<std::string> out;
  for (const auto& each : hostnames) {
    std::string host = as_host(to_lower(each));
    if (covers(own, host)) {
      out.push_back(std::move(host));
    } else if (covers(host, own)) {
      out.push_back(own);
    }
  }
  return out;
}

Json Listener::status(const Object& owner, const std::string& now) const {
  const api::JsonArray* before = nullptr;
  const api::JsonArray none;
  for (const Json& each : api::list(owner.json(), "status.listeners"))
    if (api::str(each, "name") == name) before = &api::list(each, "conditions");
  Conditions conditions(before == nullptr ? none : *before, owner.generation(), now);
  conditions.add("Accepted", refused);
  conditions.add("Conflicted", conflicts, conflicts ? refused.reason : "NoConflicts");
  conditions.add("ResolvedRefs", unresolved);
  conditions.add("Programmed", works(), works() ? "Programmed" : conflicts ? refused.reason : "Invalid");
  api::JsonArray supported;
  for (const auto& kind : kinds)
    supported.push_back(api::JsonObject{{"group", kGatewayGroup}, {"kind", api::text(kind)}});
  return api::JsonObject{{"name", api::text(name)},
                         {"attachedRoutes", attached},
                         {"supportedKinds", std::move(supported)},
                         {"conditions", conditions.all()}};
}

Listener read_listener(const std::string& kind, const Object& owner, const Json& json, int space,
                       const GatewayWorld& world) {
  Listener out;
  out.name = api::str(json, "name");
  out.hostname = to_lower(api::str(json, "hostname"));
  out.protocol = api::str(json, "protocol");
  out.port = api::num(json, "port");
  out.door = port_in(space, number_of(static_cast<int>(out.port)));
  out.decrypts = out.encrypted() && api::str(json, "tls.mode", "Terminate") == "Terminate";
  out.refused = judge_port(out, json);
  if (const Json* allowed = api::find(json, "allowedRoutes.namespaces")) out.allowed = *allowed;
  const std::vector<std::string> possible = kinds_of(out.protocol);
  const api::JsonArray& wanted = api::list(json, "allowedRoutes.kinds");
  const auto is_wanted = [&wanted](const std::string& one) {
    return wanted.empty() || std::any_of(wanted.begin(), wanted.end(), [&one](const Json& each) {
             return api::str(each, "group", kGatewayGroup) == kGatewayGroup && api::str(each, "kind") == one;
           });
  };
  std::copy_if(possible.begin(), possible.end(), std::back_inserter(out.kinds), is_wanted);
  if (out.refused) return out;
  if (out.decrypts) out.unresolved = find_certificates(kind, owner, json, world, out);
  if (!std::all_of(wanted.begin(), wanted.end(), [&out](const Json& each) {
        return api::str(each, "group", kGatewayGroup) == kGatewayGroup && out.takes(api::str(each, "kind"));
      }))
    out.unresolved = {"InvalidRouteKinds",
                      "routes for " + out.protocol + " are of kind " + join(possible, " or ")};
  return out;
}

}  // namespace mk::gateway
