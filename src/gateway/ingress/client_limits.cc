#include "ingress/client_limits.h"

#include <algorithm>

#include "mk/api/gateway_service.h"
#include "mk/api/views/corev1.h"
#include "mk/base/ip_set.h"
#include "table/text.h"

namespace mk::gateway {
namespace {

void close_socket(int port, Translation& translation) {
  std::vector<IpRange> nodes;
  nodes.reserve(translation.environment.node_addresses.size());
  for (const IpAddress& each : translation.environment.node_addresses) nodes.push_back(IpSet::only(each));
  for (Binding& each : translation.table.bindings)
    if (each.door.port == port) each.only_for = IpSet(nodes).ranges();
}

void add_client_limit(const api::Object& source, ClientLimit limit, Translation& translation) {
  std::vector<IpRange>& ranges = limit.admitted;
  if (ranges.empty() || space_of(limit.port) == kUdpEntryPoints) close_socket(limit.port, translation);
  const Environment& environment = translation.environment;
  ranges.insert(ranges.end(), environment.cluster_ranges.begin(), environment.cluster_ranges.end());
  for (const IpRange& each : ip_ranges("127.0.0.0/8,::1/128")) ranges.push_back(each);
  for (const IpAddress& each : environment.node_addresses) ranges.push_back(IpSet::only(each));
  if (!translation.settings.options.proxy_protocol_at(limit.port).empty())
    translation.note(source, Diagnostic::Kind::kRefused,
                     "mk's gateway limits clients by the address in a PROXY header, and not by that of the "
                     "proxy. Add the clients behind the proxy to loadBalancerSourceRanges");
  if (space_of(limit.port) == kUdpEntryPoints)
    translation.note(source, Diagnostic::Kind::kRefused,
                     "The gateway's UDP port " + std::to_string(number_of(limit.port)) +
                         " is closed, because it cannot apply source ranges to UDP. Publish that backend "
                         "with a LoadBalancer Service of its own");
  translation.table.options.limits.push_back(std::move(limit));
}

void add_limits_of_service(Translation& translation) {
  const api::Object service = translation.world.service({api::kGatewayNamespace, api::kGatewayService});
  if (!service) return;
  std::vector<std::string> written =
      api::to_strings(api::corev1::Service(service).spec().load_balancer_source_ranges());
  if (written.empty()) written = split_list(service.annotation(kSourceRangesAnnotation));
  if (written.empty()) return;
  const auto ranges = parse_ranges(written);
  if (!ranges.ok())
    translation.note(service, Diagnostic::Kind::kRefused,
                     "The gateway admits only the cluster, because " + ranges.error().message());
  for (const Binding& each : translation.table.bindings)
    add_client_limit(service, {each.door.port, ranges.ok() ? *ranges : std::vector<IpRange>()}, translation);
}

}  // namespace

void limit_clients(Translation& translation) {
  const Settings& settings = translation.settings;
  for (const int port : settings.closed_ports) {
    close_socket(port, translation);
    translation.table.options.limits.push_back({port, {}});
  }
  for (const ClientLimit& each : settings.chart_limits)
    add_client_limit(settings.chart_config, each, translation);
  add_limits_of_service(translation);
}

}  // namespace mk::gateway
