#include "published_ports.h"

#include "mk/api/gateway_service.h"
#include "mk/api/load_balancers.h"
#include "mk/api/views/corev1.h"
#include "mk/instance/network_settings.h"
#include "network_helper.h"

namespace mk::rootless {
namespace {

constexpr const char* kHostLoopback = "127.0.0.1";

// The address at which the Service's own ports are served, or "".
std::string frontend_address(const api::Object& service) {
  if (api::corev1::Service(service).spec().type() == api::corev1::ServiceType::kLoadBalancer) {
    if (const auto pooled = api::pool_addresses(service); !pooled.empty()) return pooled.front();
    if (!api::load_balancer_ips(service).empty()) return kRootlessNodeAddress;
  }
  const bool is_gateway = service.ns() == api::kGatewayNamespace && service.name() == api::kGatewayService;
  return is_gateway ? kRootlessNodeAddress : "";
}

}  // namespace

std::vector<std::string> host_addresses(const std::string& bind_address) {
  if (bind_address.empty() || bind_address == kHostLoopback) return {kHostLoopback};
  if (instance::is_every_address(bind_address)) return {bind_address};
  return {kHostLoopback, bind_address};
}

std::vector<PublishedPort> published_ports(const api::Object& service, const std::string& bind_address) {
  const auto spec = api::corev1::Service(service).spec();
  const std::string frontend = frontend_address(service);
  // The relay hides the client's address, so source ranges could not keep other machines out.
  const bool has_source_ranges = !api::given_source_ranges(api::corev1::Service(service)).empty();
  const auto addresses = host_addresses(has_source_ranges ? "" : bind_address);
  std::vector<PublishedPort> out;
  for (const auto port : spec.ports()) {
    const std::string protocol(port.protocol().value_or(api::corev1::Protocol::kTcp).text());
    for (const std::string& address : addresses) {
      if (!frontend.empty()) out.push_back({protocol, static_cast<int>(port.port()), frontend, address});
      if (const auto node_port = static_cast<int>(port.node_port()); node_port != 0)
        out.push_back({protocol, node_port, kRootlessNodeAddress, address});
    }
  }
  return out;
}

}  // namespace mk::rootless
