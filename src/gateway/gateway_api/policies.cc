#include "gateway_api/policies.h"

#include "gateway_api/gateways.h"

namespace mk::gateway {

using api::Json;
using api::Object;

namespace {

// The authorities in ConfigMaps. `missing`: what is none.
std::string find_authorities(const Object& policy, const World& world, Fault& missing) {
  std::string out;
  for (const Json& ref : api::list(policy.json(), "spec.validation.caCertificateRefs")) {
    const api::Key key(std::string(policy.ns()), std::string(api::str(ref, "name")));
    if (!api::str(ref, "group").empty() || api::str(ref, "kind") != "ConfigMap") {
      missing = {"InvalidKind",
                 "a CA reference must be a ConfigMap, not a " + std::string(api::str(ref, "kind"))};
      continue;
    }
    const Object map = world.config_map(key);
    const Json* data = map ? api::find(map.json(), "data") : nullptr;
    const Json* pem = data == nullptr ? nullptr : api::member(*data, "ca.crt");
    std::string found;
    if (pem != nullptr && pem->is_string()) found.assign(pem->get_string().data(), pem->get_string().size());
    if (pki::parse_certificate(found).ok()) {
      out += found + "\n";
    } else {
      missing = {"InvalidCACertificateRef", "ConfigMap " + key.str() + " has no certificate in ca.crt"};
    }
  }
  return out;
}

Fault find_unknown(const Object& policy) {
  const auto well_known = policy.text_at("spec.validation.wellKnownCACertificates");
  if (!well_known.empty() && well_known != "System")
    return {"Invalid", "unsupported wellKnownCACertificates: " + std::string(well_known)};
  if (!api::object(policy.json(), "spec.options").empty()) return {"Invalid", "options are not supported"};
  return {};
}

net::ServerProof proof_of(const Object& policy, std::string authorities) {
  net::ServerProof out;
  out.ca_pem = std::move(authorities);
  out.host = policy.text_at("spec.validation.hostname");
  for (const Json& each : api::list(policy.json(), "spec.validation.subjectAltNames"))
    out.names.emplace_back(api::str(each, api::str(each, "type") == "URI" ? "uri" : "hostname"));
  return out;
}

}  // namespace

Policies::Policies(std::vector<Object> policies, const GatewayWorld& world) : world_(world.world) {
  sort_by_age(policies);
  for (Object& object : policies) {
    Policy policy{object, find_unknown(object), {}, nullptr, {}};
    const bool is_named = !api::list(object.json(), "spec.validation.caCertificateRefs").empty();
    std::string authorities;
    const Fault fault = world.run(object, [&] {
      authorities = find_authorities(object, world_, policy.unresolved);
      world.budget->keep(authorities.size());
    });
    if (fault)
      policy.refused = fault;
    else if (is_named && authorities.empty())
      policy.refused = {"NoValidCACertificate", "none of the CA certificates is valid"};
    if (!policy.refused)
      policy.proof = std::make_shared<const net::ServerProof>(proof_of(object, std::move(authorities)));
    for (const Json& ref : api::list(object.json(), "spec.targetRefs")) {
      if (!api::str(ref, "group").empty() || api::str(ref, "kind") != "Service") continue;
      const api::Key service(std::string(object.ns()), std::string(api::str(ref, "name")));
      by_service_.emplace(service, policies_.size());
      if (!by_target_.try_emplace({service, std::string(api::str(ref, "sectionName"))}, policies_.size())
               .second)
        policy.refused = {"Conflicted", "an older policy targets Service " + service.str()};
    }
    policies_.push_back(std::move(policy));
  }
}

void Policies::apply(const api::Key& service, const PortReference& port, Backend& backend) const {
  if (by_service_.count(service) == 0) return;
  const Object object = world_.service(service);
  const auto found = find_port(object, port);
  auto policy = !found ? by_target_.end() : by_target_.find({service, std::string(found.name())});
  if (policy == by_target_.end()) policy = by_target_.find({service, ""});
  if (policy == by_target_.end()) return;
  backend.proof = policies_[policy->second].proof;
  if (!backend.proof || policies_[policy->second].unresolved) backend.broken = true;
}

void Policies::lead(const api::Key& gateway, const api::Key& service) {
  const auto [begin, end] = by_service_.equal_range(service);
  for (auto each = begin; each != end; ++each) policies_[each->second].gateways.insert(gateway);
}

std::vector<Object> Policies::judge(const std::string& now) const {
  std::vector<Object> out;
  for (const Policy& policy : policies_) {
    const api::JsonArray& before = api::list(policy.object.json(), "status.ancestors");
    api::JsonArray ancestors;
    for (const Json& each : before)
      if (api::str(each, "controllerName") != kGatewayController) ancestors.push_back(each);
    for (const api::Key& gateway : policy.gateways) {
      const Json ref = api::JsonObject{{"group", kGatewayGroup},
                                       {"kind", "Gateway"},
                                       {"namespace", api::text(gateway.ns)},
                                       {"name", api::text(gateway.name)}};
      Conditions conditions(said_before(before, "ancestorRef", ref), policy.object.generation(), now);
      const Fault &refused = policy.refused, &unresolved = policy.unresolved;
      conditions.add("Accepted", refused);
      conditions.add("ResolvedRefs", unresolved);
      ancestors.push_back(api::JsonObject{
          {"ancestorRef", ref}, {"controllerName", kGatewayController}, {"conditions", conditions.all()}});
    }
    if (ancestors.empty() && before.empty()) continue;
    out.push_back(policy.object.with([&ancestors](Json& json) {
      json.as_object()["status"] = api::JsonObject{{"ancestors", std::move(ancestors)}};
    }));
  }
  return out;
}

}  // namespace mk::gateway
