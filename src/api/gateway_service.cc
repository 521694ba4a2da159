#include "mk/api/gateway_service.h"

#include <algorithm>

#include "mk/api/nodes.h"
#include "mk/api/views/discoveryv1.h"
#include "mk/base/strings.h"

namespace mk::api {
namespace {

std::vector<GatewayPort> gateway_ports_of(const Object& slice) {
  std::vector<GatewayPort> out;
  for (const auto each : discoveryv1::EndpointSlice(slice).ports()) {
    const auto number = static_cast<int>(each.port().value_or(0));
    GatewayPort port{std::string(each.name()), each.protocol() == corev1::Protocol::kUdp, number, number};
    for (const std::string_view item : split(slice.annotation(kWantedPortsAnnotation), ','))
      if (item.starts_with(port.name + "="))
        port.wanted = static_cast<int>(parse_int(item.substr(port.name.size() + 1)).value_or(0));
    port.is_closed = std::ranges::count(split(slice.annotation(kClosedPortsAnnotation), ','), port.name) > 0;
    if (port.wanted > 0 && port.wanted <= 65535) out.push_back(std::move(port));
  }
  return out;
}

}  // namespace

std::vector<IpAddress> bridge_addresses(const Object& node) {
  std::vector<IpAddress> out;
  for (const IpRange& range : pod_ranges(corev1::Node(node))) out.push_back(range.at(1));
  return out;
}

std::vector<GatewayEndpoint> gateway_endpoints(const std::vector<Object>& slices) {
  std::vector<GatewayEndpoint> out;
  for (const Object& slice : slices)
    for (const auto endpoint : discoveryv1::EndpointSlice(slice).endpoints())
      for (const auto each : endpoint.addresses())
        if (const auto address = IpAddress::parse(each))
          out.push_back({std::string(slice.name()), std::string(endpoint.node_name()), *address,
                         IpAddress::parse(slice.annotation(kBridgeAddressAnnotation)),
                         endpoint.conditions().ready().value_or(true),
                         std::string(slice.annotation(kProxyProtocolAnnotation)), gateway_ports_of(slice)});
  return out;
}

}  // namespace mk::api
