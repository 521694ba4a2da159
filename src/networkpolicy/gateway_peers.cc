#include "gateway_peers.h"

#include <netinet/in.h>

#include <algorithm>

namespace mk::networkpolicy {
namespace {

struct GatewayPort {
  int number;
  const char* name;
};
constexpr GatewayPort kGatewayPorts[] = {{80, "web"}, {443, "websecure"}};

}  // namespace

std::vector<Pod> gateway_pods(IpFamily family, const api::GatewayView& view, const std::string& own_node,
                              const LocalServers& local) {
  std::vector<Pod> out;
  const auto add = [&](Role role, const IpAddress& address, std::vector<IpAddress> aliases) {
    if (address.family() != family) return;
    Pod& pod = out.emplace_back();
    pod.labels = policyrules::gateway_labels(local.gateway_labels);
    pod.address = address;
    pod.role = role;
    pod.aliases = std::move(aliases);
  };
  for (const auto& each : view.endpoints) {
    add(Role::kGatewayListener, each.address, {});
    if (each.bridge && each.node != own_node)
      add(Role::kGatewaySource, *each.bridge, policyrules::gateway_addresses(each));
  }
  if (view.endpoints.empty() || view.listeners.empty()) return out;
  for (const auto* addresses : {&view.listeners, &local.addresses})
    for (const IpAddress& address : *addresses) add(Role::kGatewayListener, address, {});
  return out;
}

bool may_select_gateway(const PodSelector& selector, const LocalServers& local) {
  return (selector.ns.empty() || selector.ns == api::kGatewayNamespace) &&
         selector.pods.matches(policyrules::gateway_labels(local.gateway_labels));
}

std::vector<int> gateway_ports(const std::vector<Port>& ports, const LocalServers& local) {
  std::vector<int> out;
  for (const GatewayPort& own : kGatewayPorts) {
    const auto found = local.gateway_port_aliases.find(own.number);
    const int alias = found == local.gateway_port_aliases.end() ? own.number : found->second;
    const auto opens = [&own, alias](const Port& port) {
      const auto covers = [&port](int number) { return port.first <= number && number <= port.last; };
      return port.protocol == IPPROTO_TCP && (port.name == own.name || covers(own.number) || covers(alias));
    };
    if (ports.empty() || std::ranges::any_of(ports, opens))
      out.insert(out.end(), {own.number, api::kFirstGatewaySparePort + own.number});
  }
  return out;
}

}  // namespace mk::networkpolicy
