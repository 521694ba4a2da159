#include "mk/api/gateway_service.h"

#include "mk/api/nodes.h"
#include "mk/api/views/discoveryv1.h"

namespace mk::api {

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
                         std::string(slice.annotation(kProxyProtocolAnnotation))});
  return out;
}

}  // namespace mk::api
