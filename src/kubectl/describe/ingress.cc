#include <fmt/format.h>

#include <set>

#include "describe/describe.h"
#include "mk/base/ip.h"
#include "mk/base/strings.h"

namespace mk::kubectl {

using api::Json;

namespace {

// The first three ready endpoints of a Service's port.
std::string backend_endpoints(const api::JsonArray& slices, std::string_view port_name) {
  constexpr std::size_t kShown = 3;
  if (slices.empty()) return "<none>";
  std::vector<std::string> ready;
  for (const auto& slice : slices) {
    for (const auto& port : api::list(slice, "ports")) {
      if (api::str(port, "name") != port_name) continue;
      for (const auto& endpoint : api::list(slice, "endpoints")) {
        const auto addresses = api::strings(endpoint, "addresses");
        if (!addresses.empty() && api::flag(endpoint, "conditions.ready", true))
          ready.push_back(endpoint_text(addresses[0], static_cast<int>(api::num(port, "port"))));
      }
    }
  }
  if (ready.size() <= kShown) return join(ready, ",");
  const std::size_t more = ready.size() - kShown;
  ready.resize(kShown);
  return fmt::format("{} + {} more...", join(ready, ","), more);
}

std::string backend_text(const Json& backend, const Json& services) {
  if (const Json* resource = api::find(backend, "resource"))
    return fmt::format("APIGroup: {}, Kind: {}, Name: {}", api::str(*resource, "apiGroup", "<none>"),
                       api::str(*resource, "kind"), api::str(*resource, "name"));
  const auto name = api::str(backend, "service.name");
  const auto number = api::num(backend, "service.port.number");
  std::string_view port_name = api::str(backend, "service.port.name");
  std::string target =
      number != 0 ? fmt::format("{}:{}", name, number) : fmt::format("{}:{}", name, port_name);
  const Json* found = api::member(services, name);
  if (found == nullptr) return target;
  if (api::find(*found, "error")) return fmt::format("{} (<error: {}>)", target, api::str(*found, "error"));
  for (const auto& port : api::list(*found, "service.spec.ports"))
    if (api::num(port, "port") == number) port_name = api::str(port, "name");
  return fmt::format("{} ({})", target, backend_endpoints(api::list(*found, "slices.items"), port_name));
}

}  // namespace

void describe_ingress(Page& page, const Json& ingress, const Json& services) {
  page.field(0, "Name", api::str(ingress, "metadata.name"));
  page.map(0, "Labels", api::object(ingress, "metadata.labels"));
  page.field(0, "Namespace", api::str(ingress, "metadata.namespace"));
  std::set<std::string> addresses;
  for (const auto& entry : api::list(ingress, "status.loadBalancer.ingress"))
    addresses.emplace(api::str(entry, "ip", api::str(entry, "hostname")));
  page.line(0, "Address:\t" + join(std::vector(addresses.begin(), addresses.end()), ","));
  page.field(0, "Ingress Class", api::str(ingress, "spec.ingressClassName"));
  const Json* fallback = api::find(ingress, "spec.defaultBackend");
  const std::string fallback_text = fallback ? backend_text(*fallback, services) : "<default>";
  page.field(0, "Default backend", fallback_text);
  if (!api::list(ingress, "spec.tls").empty()) page.line(0, "TLS:");
  for (const auto& tls : api::list(ingress, "spec.tls")) {
    const std::string secret(api::str(tls, "secretName"));
    page.line(1, (secret.empty() ? "SNI routes " : secret + " terminates ") +
                     join(api::strings(tls, "hosts"), ","));
  }
  page.line(0, "Rules:");
  page.line(1, "Host\tPath\tBackends");
  page.line(1, "----\t----\t--------");
  bool any = false;
  for (const auto& rule : api::list(ingress, "spec.rules")) {
    if (api::find(rule, "http") == nullptr) continue;
    any = true;
    page.line(1, fmt::format("{}\t", api::str(rule, "host", "*")));
    for (const auto& path : api::list(rule, "http.paths"))
      page.line(2, fmt::format("\t{} \t{}", api::str(path, "path"),
                               backend_text(api::object(path, "backend"), services)));
  }
  if (!any) page.line(1, "*\t*\t" + fallback_text);
  page.map(0, "Annotations", api::object(ingress, "metadata.annotations"));
}

}  // namespace mk::kubectl
