#include "mk/gateway/review.h"

#include <algorithm>

#include "ingress/ingress_hosts.h"
#include "ingress/ingresses.h"
#include "mk/base/strings.h"

namespace mk::gateway {

bool is_reviewed(std::string_view qualified_resource) {
  static constexpr std::string_view kResources[] = {"ingresses.networking.k8s.io", "services", "secrets",
                                                    "configmaps", "helmchartconfigs.helm.cattle.io"};
  return qualified_resource.ends_with(".traefik.io") ||
         std::ranges::count(kResources, qualified_resource) > 0;
}

std::vector<Diagnostic> review(const std::vector<api::Object>& objects) {
  std::map<std::pair<std::string, api::Key>, api::Object> by_key;
  Environment environment;
  for (const api::Object& each : objects) {
    by_key[{std::string(each.kind()), each.key()}] = each;
    if (each.api_version().starts_with(std::string(kTraefikGroup) + "/") && is_our_traefik_object(each, {}))
      environment.traefik[std::string(each.kind())].push_back(each);
  }
  const auto getter = [&by_key](const char* kind) {
    return [&by_key, kind](const api::Key& key) {
      const auto found = by_key.find({kind, key});
      return found == by_key.end() ? api::Object() : found->second;
    };
  };
  const World world{getter("Service"), getter("Secret"), getter("ConfigMap"),
                    [](const api::Key&) { return std::vector<api::Object>(); }};
  std::vector<Diagnostic> out;
  Settings defaults;
  defaults.enforces_isolation = false;  // as in every cluster that has served Ingresses before
  environment.settings =
      read_settings(world.config_map({kSystemNamespace, kSettingsName}),
                    getter("HelmChartConfig")({kSystemNamespace, "traefik"}), world.secret, out, defaults);
  environment.add_chart_objects();
  if (environment.settings.acme.dns.is_on())
    out.push_back({environment.settings.dns_source, Diagnostic::Kind::kIgnored,
                   "Unlike in Traefik, a CNAME at _acme-challenge is followed only for the names in "
                   "acme-dns-delegated"});
  const api::Objects classes(std::vector{ingress_class(true, false)});
  std::vector<api::Object> ingresses;
  for (const api::Object& each : objects)
    if (each.kind() == "Ingress" && api::is_gateway_ingress(each, classes, environment.settings.serves_nginx))
      ingresses.push_back(each);
  Table table;
  for (Diagnostic& each : add_ingresses(std::move(ingresses), world, table, environment).findings)
    if (each.about) out.push_back(std::move(each));
  return out;
}

bool names_certificate_resolver(const std::vector<api::Object>& objects) {
  const auto find = [&objects](std::string_view kind, const api::Key& key) {
    const auto found = std::ranges::find_if(
        objects, [&](const api::Object& each) { return each.kind() == kind && each.key() == key; });
    return found == objects.end() ? api::Object() : *found;
  };
  const api::Object config = find("HelmChartConfig", {kSystemNamespace, "traefik"});
  if (!config) return false;
  const auto merged =
      merge_chart_values(config, [&find](const api::Key& key) { return find("Secret", key); });
  return to_lower(api::to_json(merged.values)).find("resolvers") != std::string::npos;
}

// Routes that Traefik has served may rely on references between namespaces.
api::Object default_class_for(const std::vector<api::Object>& objects) {
  return ingress_class(true, std::ranges::none_of(objects, [](const api::Object& each) {
                         return each.kind() == "Ingress" ||
                                std::ranges::count(kTraefikRouteKinds, each.kind()) > 0;
                       }));
}

bool lacks_class(const api::Object& object) {
  return object.kind() == "Ingress" && api::ingress_class_of(object).empty();
}

}  // namespace mk::gateway
