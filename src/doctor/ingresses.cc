#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "advice.h"
#include "mk/api/gateway_service.h"
#include "mk/api/secrets.h"
#include "mk/api/views/networkingv1.h"
#include "mk/base/strings.h"
#include "mk/pki/certificate.h"
#include "route_backends.h"
#include "rules.h"

namespace mk::doctor {

using api::Json;

namespace {

using Backend = IngressBackend;

std::optional<Explanation> backend_problem(const Cluster& cluster, const Object& ingress, Backend backend) {
  const Object& found = cluster.find("services", ingress.ns(), backend.name());
  const corev1::Service service(found);
  if (!service) return explain_missing(cluster, ingress, "services", backend.name(), {"/service/name"});
  if (service.spec().type() == corev1::ServiceType::kExternalName || is_oversized(found)) return std::nullopt;
  const auto wanted = backend.port();
  std::set<std::int64_t> ports;
  for (const auto port : service.spec().ports()) {
    if (wanted.name().empty() ? port.port() == wanted.number() : port.name() == wanted.name())
      return std::nullopt;
    ports.insert(port.port());
  }
  Explanation out{
      fmt::format("the Service {} has no port {}; it has {}", backend.name(),
                  wanted.name().empty() ? std::to_string(wanted.number()) : std::string(wanted.name()),
                  ports_text(ports)),
      describe(ingress)};
  if (ports.size() != 1) return out;
  const api::JsonObject corrected{{"name", api::text(backend.name())},
                                  {"port", api::JsonObject{{"number", *ports.begin()}}}};
  out.advice = replace_value(cluster, ingress, {{"/service"}, backend.as_value().parse(), corrected},
                             conditional("if clients may reach that port: uses it"))
                   .value_or(out.advice);
  return out;
}

Suspects backend_suspects(const Object& ingress) {
  Suspects out;
  for (const Backend backend : backends_of(ingress))
    for (const char* why : {"NoEndpoints", "TargetPortClosed", "BlockedByPolicy"})
      out.push_back({fmt::format("service {}/{}", ingress.ns(), backend.name()), why});
  return out;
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
    out.push_back({about("ingress", ingress), "ProtectionNotEnforced",
                   "mk cannot enforce the annotation " + key + ", so all Ingresses of its hosts answer 403",
                   inspect(kubectl("describe", "ingress", ingress))});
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
  if (name != "mk" && name != "traefik" && cluster.has("ingressclasses") &&
      !cluster.find("ingressclasses", "", name))
    return fmt::format("the Ingress has no address, and the IngressClass {} does not exist{}", excerpt(name),
                       what_exists_instead(cluster, "ingressclasses", "", name));
  const auto is_gateway = [](const Json& slice) {
    return api::str(slice, "metadata.namespace") == api::kGatewayNamespace && has_ready_endpoint(slice) &&
           entry(slice, "metadata.labels", "kubernetes.io/service-name") == api::kGatewayService;
  };
  // A gateway that runs reports its ports itself.
  if ((name != "mk" && name != "traefik") || std::ranges::any_of(items(cluster, "slices"), is_gateway))
    return "";
  return "no gateway serves the Ingress; it needs a Ready node with --gateway full";
}

std::string missing_parent(const Cluster& cluster, const Json& route) {
  constexpr const char* kGateways = "gateways.gateway.networking.k8s.io";
  for (const Json& parent : api::list(route, "spec.parentRefs")) {
    const auto name = api::str(parent, "name"),
               ns = api::str(parent, "namespace", api::str(route, "metadata.namespace"));
    if (api::str(parent, "kind") == "Gateway" && cluster.has(kGateways) && !cluster.find(kGateways, ns, name))
      return fmt::format(": the Gateway {} does not exist{}", excerpt(name),
                         what_exists_instead(cluster, kGateways, ns, name));
  }
  return "";
}

Findings examine_routes(const Cluster& cluster) {
  Findings out;
  for (const Object& object : cluster.all("httproutes")) {
    const Json& route = object.json();
    const auto& parents = api::list(route, "status.parents");
    if (parents.empty() && age_of(cluster, object) > kPatience)
      out.push_back(finding_about(
          cluster, object, "NotServed",
          {"no Gateway has accepted the route" + missing_parent(cluster, route), describe(object)}));
    for (const Json& parent : parents)
      for (const Json& condition : api::list(parent, "conditions"))
        if (const auto type = api::str(condition, "type");
            (type == "Accepted" || type == "ResolvedRefs") && api::str(condition, "status") == "False")
          out.push_back(finding_about(cluster, object, "NotServed",
                                      {quoted_text(api::str(condition, "message")), describe(object)},
                                      api::str(condition, "reason")));
  }
  return out;
}

// A node writes the entry, so it can name only an object of a kind that a gateway reads.
std::optional<Finding> read_gateway_finding(const Json& entry) {
  constexpr std::size_t kMessageMax = 600;
  const Json object = api::JsonObject{{"metadata", entry}};
  const std::string kind = to_lower(api::str(entry, "kind")), name = name_of(object);
  const bool is_of_gateway = kind.ends_with("class") || !api::str(entry, "namespace").empty();
  if (!is_of_gateway ||
      (kind + name).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-./") != std::string::npos)
    return std::nullopt;
  const std::string_view reason = api::str(entry, "reason");
  Finding out = finding_with_reported_reason(
      about(kind, object), reason == "SettingIgnored" ? "FieldIgnored" : reason, "NotServed",
      excerpt(api::str(entry, "message"), kMessageMax), inspect(kubectl("describe", kind, object)));
  out.severity = reason.ends_with("Ignored") ? Severity::kNote : Severity::kWarning;
  return out;
}

// A gateway remembers a failed request until a later one succeeds.
bool has_regained_endpoints(const Cluster& cluster, const Finding& failure) {
  const Object& ingress = cluster.find_subject(failure.about);
  if (!ingress || !failure.what.ends_with(": it has no ready endpoint")) return false;
  const std::string_view service = between(failure.what, "the Service ", ":");
  return std::ranges::any_of(cluster.in_namespace("slices", ingress.ns()), [service](const Object& slice) {
    return slice.label("kubernetes.io/service-name") == service && has_ready_endpoint(slice.json());
  });
}

// What the gateways report themselves, without the references and conditions that the other rules have
// reported.
Findings gateway_findings(const Cluster& cluster, const Report& report) {
  std::set<std::pair<std::string, std::string>> seen;  // every gateway has its own list
  Findings out;
  for (const Json& slice : items(cluster, "slices")) {
    if (api::str(slice, "metadata.namespace") != api::kGatewayNamespace || !has_ready_endpoint(slice))
      continue;
    const auto list =
        api::parse_json(entry(slice, "metadata.annotations", "mk.io/gateway-findings"), charged_data());
    if (!list.ok() || !list->is_array()) continue;
    for (const Json& each : list->get_array()) {
      auto finding = read_gateway_finding(each);
      if (!finding || has_regained_endpoints(cluster, *finding)) continue;
      const std::string& why = finding->shown_reason();
      const bool is_repeated =
          why == "BrokenReference" || (why == "NotServed" && finding->about.starts_with("httproute "));
      if (is_repeated && report.mentions(finding->about)) continue;
      if (seen.emplace(finding->about, finding->what).second) out.push_back(std::move(*finding));
    }
  }
  return out;
}

Advice class_advice(const Cluster& cluster, const Object& ingress) {
  const auto name = api::networkingv1::Ingress(ingress).spec().ingress_class_name();
  if (!cluster.find("ingressclasses", "", "mk") || cluster.find("ingressclasses", "", name))
    return describe(ingress);
  return replace_value(cluster, ingress, {{"/ingressClassName"}, api::text(name), "mk"},
                       conditional("if all clients of the gateway of mk may reach it: publishes it there"))
      .value_or(describe(ingress));
}

Findings examine_ingresses(const Cluster& cluster, const Events& warnings) {
  Findings out;
  if (!cluster.has("services")) return out;
  std::vector<const Json*> web_balancers;
  for (const Json& service : items(cluster, "services"))
    if (is_web_balancer(service)) web_balancers.push_back(&service);
  std::set<std::string> certificates;
  for (const Json& secret : items(cluster, "certificates")) certificates.insert(name_of(secret));
  const auto issued = acme_hosts(cluster);
  ExplanationAllowance allowance;
  for (const Object& object : cluster.all("ingresses")) {
    const Json& ingress = object.json();
    const auto ns = object.ns();
    std::set<std::string_view> seen;
    for (const Backend backend : backends_of(object))
      if (allowance.covers(object) && seen.insert(backend.json()).second)
        if (auto why = backend_problem(cluster, object, backend)) {
          allowance.spend(object);
          out.push_back(finding_about(cluster, object, "BrokenReference", std::move(*why)));
        }
    std::set<std::string> told;
    const auto tell = [&](const FindingReason& reason, const std::string& what) {
      if (told.insert(what).second)
        out.push_back(finding_about(cluster, object, reason, {what, describe(object)}));
    };
    if (api::str(ingress, "spec.ingressClassName") == "mk") {  // other controllers have other rules
      report_closed_hosts(ingress, out);
      const auto order = warnings.newest(object, "CertificateFailed");
      for (const Json& tls : api::list(ingress, "spec.tls"))
        if (const std::string name(api::str(tls, "secretName"));
            !name.empty() && cluster.has("certificates") &&
            !certificates.contains(std::string(ns) + "/" + name) && !covers_hosts(issued, tls))
          order ? tell("CertificateFailed", quoted_text(order.message()))
                : tell("BrokenReference", "the TLS Secret " + excerpt(name) +
                                              " does not exist, or its type is not kubernetes.io/tls");
      if (const Json* service = shadowing_service(web_balancers, ingress))
        tell("PortUnavailable",
             "the LoadBalancer Service " + name_of(*service) + " takes port 80 or 443 at the same address");
    }
    if (std::string what = address_problem(cluster, ingress); !what.empty())
      out.push_back(
          finding_about(cluster, object, "NotServed", {std::move(what), class_advice(cluster, object)}));
  }
  return out;
}

}  // namespace

void examine_routing(const Cluster& cluster, const Events& warnings, Report& report) {
  for (Finding& each : examine_ingresses(cluster, warnings)) report.add(std::move(each));
  for (Finding& each : examine_routes(cluster)) report.add(std::move(each));
  for (Finding& each : gateway_findings(cluster, report)) {
    if (each.severity == Severity::kNote) continue;
    const bool is_of_backend = each.reason == "BackendFailed" && each.about.starts_with("ingress ");
    const Suspects suspects = is_of_backend ? backend_suspects(cluster.find_subject(each.about)) : Suspects();
    report.add(std::move(each), suspects);
  }
  for (const Object& ingress : cluster.all("ingresses"))
    report.add_consequence({cluster.subject_of(ingress), "Affected", "its requests to that Service fail"},
                           backend_suspects(ingress));
}

// A note explains nothing, so it must not keep a later rule from reporting its object.
void examine_gateway_notes(const Cluster& cluster, const Events& /*warnings*/, Report& report) {
  for (Finding& each : gateway_findings(cluster, report))
    if (each.severity == Severity::kNote) report.add(std::move(each));
}

}  // namespace mk::doctor
