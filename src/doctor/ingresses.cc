#include <set>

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

}  // namespace

Findings examine_ingresses(const Cluster& cluster) {
  Findings out;
  if (!cluster.lists.contains("services")) return out;
  ServicesByName services;
  for (const Json& service : items(cluster, "services")) services[name_of(service)] = &service;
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
    problems.erase("");
    for (const std::string& problem : problems)
      out.push_back(
          {about("ingress", ingress), problem, "mk kubectl describe " + argument_of(ingress, "ingress")});
  }
  return out;
}

}  // namespace mk::doctor
