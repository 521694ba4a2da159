#include "mk/api/endpoints.h"

#include "mk/api/views/discoveryv1.h"
#include "mk/base/ip.h"
#include "mk/base/strings.h"

namespace mk::api {

Key service_of_slice(const Object& slice) {
  return Key(std::string(slice.ns()), std::string(slice.label("kubernetes.io/service-name")));
}

std::vector<std::string> service_index(const Object& slice) {
  return {service_of_slice(slice).str()};
}

std::vector<int> peer_ports(const Object& api_slice) {
  constexpr int kDefault = 2380;
  std::vector<int> out;
  for (const auto text : split(api_slice.annotation(kPeerPortsAnnotation), ','))
    if (const auto port = parse_int(text); port && *port > 0 && *port <= 65535)
      out.push_back(static_cast<int>(*port));
  if (out.empty()) out.push_back(kDefault);
  return out;
}

std::vector<std::string> ready_endpoints(const std::vector<Object>& slices, std::string_view port_name) {
  std::vector<std::string> out;
  for (const Object& slice : slices) {
    for (const auto port : discoveryv1::EndpointSlice(slice).ports()) {
      if (port.name() != port_name) continue;
      for (const auto endpoint : discoveryv1::EndpointSlice(slice).endpoints()) {
        const auto addresses = endpoint.addresses();  // all lead to the same pod
        if (addresses.empty() || !endpoint.conditions().ready().value_or(true)) continue;
        const auto address = IpAddress::parse(addresses.front());
        if (address && address->names_one_machine())
          out.push_back(endpoint_text(std::string(addresses.front()), port.port().value_or(0)));
      }
    }
  }
  return out;
}

}  // namespace mk::api
