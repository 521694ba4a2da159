#include <algorithm>
#include <set>

#include "mk/api/overlay_ports.h"
#include "rules.h"

namespace mk::doctor {

using api::Json;

namespace {

// Services ("ns/name") that have an address to send to.
std::set<std::string> answered(const Cluster& cluster) {
  std::set<std::string> out;
  for (const Json& slice : items(cluster, "slices")) {
    const std::string service(entry(slice, "metadata.labels", "kubernetes.io/service-name"));
    for (const Json& endpoint : api::list(slice, "endpoints")) {
      if (api::flag(endpoint, "conditions.ready", true))
        out.insert(std::string(api::str(slice, "metadata.namespace")) + "/" + service);
    }
  }
  return out;
}

std::string selector_text(const Json& service) {
  std::string out;
  for (const auto& [key, value] : api::object(service, "spec.selector")) {
    if (!out.empty()) out += ",";
    out += std::string(key) + "=" + (value.is_string() ? std::string(value.get_string()) : "");
  }
  return out;
}

void report_reserved_ports(const Json& service, Findings& out) {
  if (api::list(service, "spec.externalIPs").empty()) return;
  for (const Json& port : api::list(service, "spec.ports")) {
    const auto number = api::num(port, "port");
    if (api::str(port, "protocol") != "UDP" || std::ranges::count(api::kWireGuardPorts, number) == 0)
      continue;
    out.push_back({about("service", service),
                   "its externalIPs do not answer on UDP port " + std::to_string(number) +
                       ", which is reserved for WireGuard between nodes",
                   "mk kubectl edit " + argument_of(service, "service") + "    # choose another port",
                   "FrontendReserved"});
  }
}

}  // namespace

Findings examine_services(const Cluster& cluster) {
  Findings out;
  if (!cluster.lists.contains("slices")) return out;
  const auto with_pods = answered(cluster);
  for (const Json& service : items(cluster, "services")) {
    report_reserved_ports(service, out);
    const std::int64_t age = seconds_since(cluster, service, "metadata.creationTimestamp");
    if (age <= kPatience) continue;
    const std::string selector = selector_text(service);
    if (!selector.empty() && !with_pods.contains(name_of(service)))
      out.push_back({about("service", service), "no endpoints: no ready pod has the labels " + selector,
                     "mk kubectl get pods -n " + std::string(api::str(service, "metadata.namespace")) +
                         " -l " + selector});
    if (api::str(service, "spec.type") == "LoadBalancer" &&
        api::list(service, "status.loadBalancer.ingress").empty())
      out.push_back({about("service", service), "it has had no external address" + for_how_long(age),
                     "mk kubectl describe " + argument_of(service, "service")});
  }
  return out;
}

}  // namespace mk::doctor
