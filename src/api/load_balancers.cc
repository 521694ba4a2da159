#include "mk/api/load_balancers.h"

#include <algorithm>

#include "mk/api/endpoints.h"
#include "mk/api/nodes.h"
#include "mk/api/pods.h"
#include "mk/api/views/discoveryv1.h"
#include "mk/base/strings.h"

namespace mk::api {

namespace {

constexpr std::string_view kEnabled = "svccontroller.k3s.cattle.io/enablelb";
constexpr std::string_view kPool = "svccontroller.k3s.cattle.io/lbpool";
constexpr std::string_view kExcluded = "node.kubernetes.io/exclude-from-external-load-balancers";

}  // namespace

std::vector<std::string_view> given_source_ranges(corev1::Service service) {
  if (const auto list = service.spec().load_balancer_source_ranges(); !list.empty())
    return {list.begin(), list.end()};
  const auto text =
      trim(service.metadata().annotations()["service.beta.kubernetes.io/load-balancer-source-ranges"]);
  return text.empty() ? std::vector<std::string_view>() : split(text, ',');
}

std::vector<std::string> load_balancer_ips(const Object& service) {
  std::vector<std::string> out;
  for (const auto ingress : corev1::Service(service).status().load_balancer().ingress())
    out.emplace_back(ingress.ip().empty() ? ingress.hostname() : ingress.ip());
  return out;
}

std::vector<std::string> pool_addresses(const Object& service) {
  const corev1::Service view(service);
  const auto given = condition_of(view.status().conditions(), kPoolAddresses);
  if (!given || view.spec().type() != corev1::ServiceType::kLoadBalancer) return {};
  auto present = load_balancer_ips(service);
  return given.message() == join(present, ", ") ? std::move(present) : std::vector<std::string>();
}

std::vector<std::string> internal_addresses(const Object& service) {
  std::vector<std::string> out;
  if (const auto given = condition_of(corev1::Service(service).status().conditions(), kInternalAddresses))
    for (const auto address : split(given.message(), ',')) out.emplace_back(trim(address));
  return out;
}

std::vector<std::string> published_addresses(const std::vector<Object>& nodes) {
  std::vector<std::string> out;
  std::set<IpAddress> seen;
  std::set<IpFamily> complete;
  for (const char* type : {"ExternalIP", "InternalIP"}) {
    for (const Object& node : nodes)
      for (const auto& text : node_addresses(node, type))
        if (const auto address = IpAddress::parse(text);
            address && !complete.contains(address->family()) && seen.insert(*address).second)
          out.push_back(address->str());
    for (const IpAddress& address : seen) complete.insert(address.family());
  }
  return out;
}

std::vector<Object> balancing_nodes(const std::vector<Object>& nodes) {
  const bool chosen = std::any_of(nodes.begin(), nodes.end(),
                                  [](const Object& node) { return !node.label(kEnabled).empty(); });
  std::vector<Object> out;
  std::copy_if(nodes.begin(), nodes.end(), std::back_inserter(out), [&](const Object& node) {
    return !node.deleting() && !node_addresses(node, "InternalIP").empty() && !node.find_label(kExcluded) &&
           (!chosen || node.label(kEnabled) == "true");
  });
  return out;
}

WantedNodes::WantedNodes(const Object& service, const std::vector<Object>& slices)
    : pool_(service.label(kPool)),
      local_(corev1::Service(service).spec().external_traffic_policy() ==
             corev1::ServiceExternalTrafficPolicy::kLocal) {
  if (!local_) return;
  for (const Object& slice : slices) {
    if (service_of_slice(slice) != service.key()) continue;
    for (const auto endpoint : discoveryv1::EndpointSlice(slice).endpoints())
      if (endpoint.conditions().ready().value_or(true)) with_pods_.emplace(endpoint.node_name());
  }
}

bool WantedNodes::has(const Object& node) const {
  const bool is_in_pool = pool_.empty() || node.label(kPool) == pool_ ||
                          node.label("lbpool.svccontroller.k3s.cattle.io/" + std::string(pool_)) == "true";
  return is_in_pool && (!local_ || with_pods_.contains(node.name()));
}

}  // namespace mk::api
