#include <algorithm>
#include <set>

#include "mk/api/gateway_service.h"
#include "mk/api/secrets.h"
#include "mk/base/strings.h"
#include "mk/pki/certificate.h"
#include "rules.h"

namespace mk::doctor {

using api::Json;

namespace {

using ServicesByName = std::map<std::string, const Json*>;  // by "namespace/name"

// Why requests cannot reach this backend; "" if they can, or if the backend is no Service.
std::string backend_problem(const ServicesByName& services, std::string_view ns, const Json& backend) {
  const std::string name(api::str(backend, "service.name"));
  if (name.empty()) return "";
  const auto found = services.find(std::string(ns) + "/" + name);
  if (found == services.end()) return "the Service " + name + " does not exist";
  if (api::str(*found->second, "spec.type") == "ExternalName") return "";
  const std::string port_name(api::str(backend, "service.port.name"));
  const auto number = api::num(backend, "service.port.number");
  for (const Json& port : api::list(*found->second, "spec.ports"))
    if (port_name.empty() ? api::num(port, "port") == number : api::str(port, "name") == port_name) return "";
  return "the Service " + name + " has no port " + (port_name.empty() ? std::to_string(number) : port_name);
}

// A LoadBalancer Service whose rules take the requests for port 80 or 443 at an address of the Ingress.
const Json* shadowing_service(const std::vector<const Json*>& web_balancers, const Json& ingress) {
  for (const Json* service : web_balancers)
    for (const Json& theirs : api::list(*service, "status.loadBalancer.ingress"))
      for (const Json& own : api::list(ingress, "status.loadBalancer.ingress"))
        if (api::str(own, "ip") == api::str(theirs, "ip")) return service;
  return nullptr;
}

bool is_web_balancer(const Json& service) {
  if (api::str(service, "spec.type") != "LoadBalancer") return false;
  if (name_of(service) == api::Key(api::kGatewayNamespace, api::kGatewayService).str()) return false;
  for (const Json& port : api::list(service, "spec.ports"))
    if (const auto number = api::num(port, "port");
        (number == 80 || number == 443) && api::str(port, "protocol", "TCP") == "TCP")
      return true;
  return false;
}

// The gateway serves a certificate of its ACME client in place of a missing Secret.
std::set<std::string> acme_hosts(const Cluster& cluster) {
  std::set<std::string> out;
  for (const Json& each : items(cluster, "certificates")) {
    const api::Object secret(each);
    if (secret.ns() != api::kGatewayNamespace || secret.label("mk.io/acme") != "certificate") continue;
    if (const auto info = pki::parse_certificate(api::secret_value(secret, "tls.crt")); info.ok())
      for (const std::string& name : info->dns_names) out.insert(to_lower(name));
  }
  return out;
}

bool covers_hosts(const std::set<std::string>& names, const Json& tls) {
  const auto hosts = api::strings(tls, "hosts");
  return !hosts.empty() && std::ranges::all_of(hosts, [&names](const std::string& host) {
    return names.contains(host) || names.contains("*" + host.substr(std::min(host.find('.'), host.size())));
  });
}

// The gateway cannot enforce these annotations of ingress-nginx, which apply to all Ingresses of a host.
void report_closed_hosts(const Json& ingress, Findings& out) {
  const auto ignored = split(entry(ingress, "metadata.annotations", "mk.io/ignore-annotations"), ',');
  for (const char* name : api::kHostClosingAnnotations) {
    const std::string key = std::string("nginx.ingress.kubernetes.io/") + name;
    const std::string value = to_lower(trim(entry(ingress, "metadata.annotations", key)));
    if (value.empty() || value == "false" || value == "off" || value == "none") continue;
    if (std::ranges::any_of(ignored, [&key](std::string_view each) { return trim(each) == key; })) continue;
    out.push_back({about("ingress", ingress),
                   "mk cannot enforce the annotation " + key + ", so all Ingresses of its hosts answer 403",
                   "mk kubectl describe " + argument_of(ingress, "ingress"), "ProtectionNotEnforced"});
  }
}

bool has_ready_endpoint(const Json& slice) {
  return std::ranges::any_of(api::list(slice, "endpoints"),
                             [](const Json& each) { return api::flag(each, "conditions.ready"); });
}

// Why no controller may have given an Ingress an address; "" if its class is not mk's business.
std::string address_problem(const Cluster& cluster, const Json& ingress) {
  if (!api::list(ingress, "status.loadBalancer.ingress").empty() ||
      seconds_since(cluster, ingress, "metadata.creationTimestamp") <= kPatience)
    return "";
  const std::string_view name =
      api::str(ingress, "spec.ingressClassName",
               entry(ingress, "metadata.annotations", "kubernetes.io/ingress.class"));
  if (name.empty())
    return "the Ingress has no class and no address; set spec.ingressClassName, for example to mk";
  if (name == "nginx")
    return "no controller has given the Ingress an address; mk serves the class nginx only with the setting "
           "nginx-class";
  const auto is_gateway = [](const Json& slice) {
    return api::str(slice, "metadata.namespace") == api::kGatewayNamespace && has_ready_endpoint(slice) &&
           entry(slice, "metadata.labels", "kubernetes.io/service-name") == api::kGatewayService;
  };
  // A gateway that runs reports its ports itself.
  if ((name != "mk" && name != "traefik") || std::ranges::any_of(items(cluster, "slices"), is_gateway))
    return "";
  return "no gateway serves the Ingress; it needs a Ready node with --gateway full";
}

}  // namespace

Findings examine_routes(const Cluster& cluster) {
  Findings out;
  for (const Json& route : items(cluster, "httproutes")) {
    const std::string describe = "mk kubectl describe " + argument_of(route, "httproute");
    const auto& parents = api::list(route, "status.parents");
    if (parents.empty() && seconds_since(cluster, route, "metadata.creationTimestamp") > kPatience)
      out.push_back({about("httproute", route), "no Gateway has accepted the route", describe});
    for (const Json& parent : parents)
      for (const Json& condition : api::list(parent, "conditions"))
        if (const auto type = api::str(condition, "type");
            (type == "Accepted" || type == "ResolvedRefs") && api::str(condition, "status") == "False")
          out.push_back({about("httproute", route), reason(api::str(condition, "message")), describe,
                         std::string(api::str(condition, "reason"))});
  }
  return out;
}

Findings examine_gateway_findings(const Cluster& cluster) {
  std::set<std::string> known;  // objects whose references or conditions the other rules report
  for (const auto rule : {examine_ingresses, examine_routes})
    for (const Finding& each : rule(cluster)) known.insert(each.about);
  std::set<std::pair<std::string, std::string>> seen;  // every gateway has its own list
  Findings out;
  for (const Json& slice : items(cluster, "slices")) {
    if (api::str(slice, "metadata.namespace") != api::kGatewayNamespace || !has_ready_endpoint(slice))
      continue;
    const auto list = api::parse_json(entry(slice, "metadata.annotations", "mk.io/gateway-findings"));
    if (!list.ok() || !list->is_array()) continue;
    for (const Json& each : list->get_array()) {
      const Json object = api::JsonObject{{"metadata", each}};
      const std::string kind = to_lower(api::str(each, "kind")), message(api::str(each, "message"));
      Finding finding{about(kind, object), message, "mk kubectl describe " + argument_of(object, kind),
                      std::string(api::str(each, "reason"))};
      const bool is_repeated =
          finding.reason == "BrokenReference" || (finding.reason == "NotServed" && kind == "httproute");
      if (is_repeated && known.contains(finding.about)) continue;
      if (seen.emplace(finding.about, message).second) out.push_back(std::move(finding));
    }
  }
  return out;
}

Findings examine_ingresses(const Cluster& cluster) {
  Findings out;
  if (!cluster.lists.contains("services")) return out;
  ServicesByName services;
  for (const Json& service : items(cluster, "services")) services[name_of(service)] = &service;
  std::vector<const Json*> web_balancers;
  for (const auto& [name, service] : services)
    if (is_web_balancer(*service)) web_balancers.push_back(service);
  std::set<std::string> certificates;
  for (const Json& secret : items(cluster, "certificates")) certificates.insert(name_of(secret));
  const auto issued = acme_hosts(cluster);
  for (const Json& ingress : items(cluster, "ingresses")) {
    const auto ns = api::str(ingress, "metadata.namespace");
    std::set<std::string> problems;
    if (const Json* backend = api::find(ingress, "spec.defaultBackend"))
      problems.insert(backend_problem(services, ns, *backend));
    for (const Json& rule : api::list(ingress, "spec.rules"))
      for (const Json& path : api::list(rule, "http.paths")) {
        const Json* backend = api::find(path, "backend");
        // The AWS load balancer controller, among others, names actions of annotations this way.
        if (backend != nullptr && api::str(*backend, "service.port.name") != "use-annotation")
          problems.insert(backend_problem(services, ns, *backend));
      }
    if (api::str(ingress, "spec.ingressClassName") == "mk") {  // other controllers have other rules
      report_closed_hosts(ingress, out);
      for (const Json& tls : api::list(ingress, "spec.tls"))
        if (const std::string name(api::str(tls, "secretName"));
            !name.empty() && cluster.lists.contains("certificates") &&
            !certificates.contains(std::string(ns) + "/" + name) && !covers_hosts(issued, tls))
          problems.insert("the TLS Secret " + name + " does not exist, or its type is not kubernetes.io/tls");
      if (const Json* service = shadowing_service(web_balancers, ingress))
        problems.insert("the LoadBalancer Service " + name_of(*service) +
                        " takes port 80 or 443 at the same address");
    }
    problems.insert(address_problem(cluster, ingress));
    problems.erase("");
    for (const std::string& problem : problems)
      out.push_back(
          {about("ingress", ingress), problem, "mk kubectl describe " + argument_of(ingress, "ingress")});
  }
  return out;
}

}  // namespace mk::doctor
