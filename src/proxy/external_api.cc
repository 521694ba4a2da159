#include "external_api.h"

#include <algorithm>
#include <map>

#include "mk/api/nodes.h"

namespace mk::proxy {

void use_external_addresses(std::vector<ServicePort>& ports, const std::vector<api::Object>& servers,
                            const RemoteAgent& agent) {
  std::map<std::string, std::string> external_of;
  for (const api::Object& server : servers) {
    for (const std::string& internal : api::node_addresses(server, "InternalIP")) {
      if (internal == agent.join_host) return;
      for (const std::string& external : api::node_addresses(server, "ExternalIP")) {
        if (std::ranges::count(agent.external_ips, external) > 0) return;  // both are behind one NAT
        if (is_of(family_of(internal), external)) external_of.try_emplace(internal, external);
      }
    }
  }
  for (ServicePort& port : ports) {
    for (Endpoint& endpoint : port.endpoints)
      if (const auto found = external_of.find(endpoint.ip); found != external_of.end())
        endpoint.ip = found->second;
    // Servers may share an external address. The entry of a ready one is kept.
    std::ranges::sort(port.endpoints, {},
                      [](const Endpoint& each) { return std::pair(each.ip, !each.ready); });
    const auto repeated = std::ranges::unique(port.endpoints, {}, &Endpoint::ip);
    port.endpoints.erase(repeated.begin(), repeated.end());
  }
}

}  // namespace mk::proxy
