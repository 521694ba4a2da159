#include "policies.h"

#include <fmt/format.h>

#include "mk/api/any_object.h"
#include "mk/api/views/discoveryv1.h"
#include "mk/compat/cert_manager.h"
#include "mk/compat/traefik.h"
#include "route_backends.h"
#include "rules.h"

namespace mk::doctor {
namespace {

constexpr const char* kNamespaceNameLabel = "kubernetes.io/metadata.name";

using SlicesByService = std::map<api::Key, std::vector<Object>>;

SlicesByService slices_by_service(const Cluster& cluster) {
  SlicesByService out;
  for (const Object& slice : cluster.all("slices"))
    out[{std::string(slice.ns()), std::string(slice.label("kubernetes.io/service-name"))}].push_back(slice);
  return out;
}

// A ready endpoint of a Service's port.
struct RouteTarget {
  Object pod;
  IpFamily family;
  api::Enum<corev1::Protocol> protocol;
  int port;
};

// Pods of one template get the same verdict, so a few stand for all.
std::vector<RouteTarget> route_targets(const Cluster& cluster, const std::vector<Object>& slices,
                                       std::string_view port_name) {
  constexpr std::size_t kTargetsMax = 8;
  std::vector<RouteTarget> out;
  for (const Object& object : slices) {
    const api::discoveryv1::EndpointSlice slice(object);
    const auto port = slice.ports().find_if([port_name](auto each) { return each.name() == port_name; });
    for (const auto endpoint : slice.endpoints()) {
      if (!port || out.size() == kTargetsMax) break;
      const Object& pod = cluster.find("pods", object.ns(), endpoint.target_ref().name());
      if (pod && !is_oversized(pod) && !endpoint.addresses().empty() &&
          endpoint.conditions().ready().value_or(true))
        out.push_back({pod, family_of(endpoint.addresses().front()), port.protocol(),
                       static_cast<int>(port.port().value_or(0))});
    }
  }
  return out;
}

// The pods that both the Service and the blocking policy select, so that no further pod becomes isolated.
api::JsonObject backend_selector(corev1::Service service, const Object& pod, const Object& blocking) {
  const auto selector = api::networkingv1::NetworkPolicy(blocking).spec().pod_selector();
  api::JsonObject out = selector ? selector.as_value().parse().as_object() : api::JsonObject();
  api::JsonObject labels = api::to_json_object(selector.match_labels());
  const auto chosen =
      service.spec().selector().empty() ? api::metadata_of(pod).labels() : service.spec().selector();
  for (const auto& [name, value] : chosen)
    if (name == compat::kAcmeSolverLabel || !chosen.contains(compat::kAcmeSolverLabel))
      labels[name] = api::text(value);
  out["matchLabels"] = std::move(labels);
  return out;
}

class RouteCheck {
 public:
  RouteCheck(const Cluster& cluster, SlicesByService slices)
      : cluster_(cluster),
        policies_(cluster),
        slices_(std::move(slices)),
        gateways_(api::gateway_endpoints(slices_[{api::kGatewayNamespace, api::kGatewayService}])) {
    const Object& own = cluster.find("namespaces", "", api::kGatewayNamespace);
    namespace_labels_ = api::to_json_object(api::metadata_of(own).labels());
    namespace_labels_[kNamespaceNameLabel] = api::kGatewayNamespace;
  }

  std::optional<Explanation> explain(const Object& service, const RouteBackend& backend,
                                     const Object& route) {
    const auto port = corev1::Service(service).spec().ports().find_if([&backend](auto each) {
      return backend.port_name.empty() ? each.port() == backend.port : each.name() == backend.port_name;
    });
    if (!port) return std::nullopt;
    for (const RouteTarget& target : route_targets(cluster_, slices_[service.key()], port.name()))
      if (const auto blocking = blocking_policies(target); !blocking.empty())
        return Explanation{
            fmt::format(
                "the NetworkPolicy {} isolates its pods, and no rule admits the gateway to their port "
                "{}, so {} cannot reach them",
                listing(names_of(blocking)), target.port, cluster_.subject_of(route)),
            decide(
                AdviceStep::on_cluster("printf %s {} | mk kubectl create -f -",
                                       {api::to_json(admitting_policy(service, target, blocking.front()))}),
                "if the clients of the gateway may reach those pods: admits the gateway")};
    return std::nullopt;
  }

 private:
  // With CNI plugins, a gateway has no address of its own that another node could know it by.
  static bool has_labels_at(const api::GatewayEndpoint& gateway, corev1::Pod pod) {
    return gateway.bridge || gateway.node == pod.spec().node_name();
  }

  std::vector<Object> blocking_policies(const RouteTarget& target) {
    const auto named_ports = policyrules::read_named_ports(target.pod);
    for (const api::GatewayEndpoint& gateway : gateways_) {
      if (gateway.address.family() != target.family) continue;
      policyrules::GatewayPeer peer{namespace_labels_, std::nullopt, policyrules::gateway_addresses(gateway)};
      if (has_labels_at(gateway, target.pod)) peer.labels = labels_;
      auto blocking = policies_.blocking(target.pod, [&](const policyrules::Rule& rule) {
        return rule.opens(policyrules::protocol_number(target.protocol), target.port, named_ports) &&
               rule.admits(peer);
      });
      if (!blocking.empty()) return blocking;
    }
    return {};
  }

  api::Json admitting_policy(const Object& service, const RouteTarget& target, const Object& blocking) const {
    using api::JsonArray, api::JsonObject;
    JsonArray peers{
        JsonObject{{"namespaceSelector",
                    JsonObject{{"matchLabels", JsonObject{{kNamespaceNameLabel, api::kGatewayNamespace}}}}},
                   {"podSelector", JsonObject{{"matchLabels", policyrules::gateway_labels({})}}}}};
    for (const api::GatewayEndpoint& each : gateways_)
      if (!has_labels_at(each, target.pod))
        peers.emplace_back(JsonObject{
            {"ipBlock",
             JsonObject{{"cidr", IpRange{each.address, words_of(each.address.family()).bits}.str()}}}});
    const JsonObject port{{"protocol", api::text(target.protocol.value_or(corev1::Protocol::kTcp).text())},
                          {"port", target.port}};
    const JsonObject rule{{"from", std::move(peers)}, {"ports", JsonArray{port}}};
    return JsonObject{
        {"apiVersion", "networking.k8s.io/v1"},
        {"kind", "NetworkPolicy"},
        {"metadata", JsonObject{{"namespace", api::text(service.ns())},
                                {"name", fmt::format("gateway-to-{}-{}", service.name(), target.port)}}},
        {"spec", JsonObject{{"podSelector", backend_selector(service, target.pod, blocking)},
                            {"ingress", JsonArray{rule}}}}};
  }

  const Cluster& cluster_;
  IngressPolicies policies_;
  SlicesByService slices_;
  const std::vector<api::GatewayEndpoint> gateways_;
  const api::JsonObject labels_ = policyrules::gateway_labels(compat::traefik_pod_labels());
  api::JsonObject namespace_labels_;
};

}  // namespace

bool ignores_policies(const Cluster& cluster, corev1::Pod pod) {
  const auto found = cluster.diagnoses.find(pod.spec().node_name());
  const api::JsonObject* diagnosis = found == cluster.diagnoses.end() ? nullptr : found->second.if_object();
  const api::Json* ignores =
      diagnosis == nullptr ? nullptr : diagnosis->if_contains("ignoresNetworkPolicies");
  return pod.spec().host_network() || (ignores != nullptr && *ignores == true);
}

std::vector<Object> IngressPolicies::blocking(const Object& pod, const Admits& admits) {
  std::vector<Object> out;
  if (ignores_policies(cluster_, pod)) return out;
  const auto [policies, is_new] = by_namespace_.try_emplace(std::string(pod.ns()));
  if (is_new)
    for (const Object& each : cluster_.in_namespace("networkpolicies", pod.ns()))
      policies->second.emplace_back(
          each, policyrules::read_policy(each).value_or(policyrules::read_closed_policy(each)));
  for (const auto& [object, policy] : policies->second) {
    if (!policy.ingress || !policy.pods.matches(pod)) continue;
    if (std::ranges::any_of(*policy.ingress, admits)) return {};
    out.push_back(object);
  }
  return out;
}

Names names_of(const std::vector<Object>& policies) {
  Names out;
  for (const Object& each : policies) out.emplace(each.name());
  return out;
}

void examine_route_policies(const Cluster& cluster, const Events& /*warnings*/, Report& report) {
  if (cluster.all("networkpolicies").empty() || !cluster.has("ingressclasses")) return;
  RouteCheck check(cluster, slices_by_service(cluster));
  ExplanationAllowance allowance;
  for (const auto& [backend, route] : gateway_backends(cluster)) {
    const Object& service = cluster.find("services", backend.service.ns, backend.service.name);
    if (!service || cluster.in_namespace("networkpolicies", service.ns()).empty() ||
        !allowance.covers(service))
      continue;
    auto why = check.explain(service, backend, route);
    if (!why) continue;
    allowance.spend(service);
    report.add(finding_about(cluster, service, "BlockedByPolicy", std::move(*why)));
  }
}

}  // namespace mk::doctor
