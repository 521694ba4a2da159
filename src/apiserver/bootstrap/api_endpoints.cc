#include "bootstrap/api_endpoints.h"

#include <algorithm>

#include "mk/base/ip.h"

namespace mk::apiserver {

std::vector<ServerInfo> endpoint_servers(std::vector<ServerInfo> members, const std::string& own_address) {
  std::erase_if(members, [](const ServerInfo& each) {
    const auto address = IpAddress::parse(host_of(each.api_address));
    return each.witness || (!each.self && address && address->is_loopback());
  });
  for (ServerInfo& each : members)
    if (each.self) each.api_address = own_address;
  return members;
}

bool decides_readiness(const std::vector<ServerInfo>& servers) {
  return std::ranges::any_of(servers, [](const ServerInfo& each) { return each.leader && each.self; });
}

std::set<std::string> unready_addresses(const std::vector<ServerInfo>& servers, const api::Object& slice) {
  const bool decides = decides_readiness(servers);
  const auto stored = stored_unready_addresses(slice);
  std::set<std::string> ready, out;
  for (const ServerInfo& server : servers) {
    const std::string address = host_of(server.api_address);
    const bool is_ready = decides ? server.serves : !stored.contains(address);
    (is_ready ? ready : out).insert(address);
  }
  if (ready.empty()) {
    for (const ServerInfo& server : servers)
      if (server.self) ready.insert(host_of(server.api_address));
  }
  if (ready.empty()) return {};
  for (const std::string& address : ready) out.erase(address);
  return out;
}

std::set<std::string> stored_unready_addresses(const api::Object& object) {
  std::set<std::string> out;
  if (!object) return out;
  const api::Json& json = object.json();
  for (const auto& endpoint : api::list(json, "endpoints"))
    if (!api::flag(endpoint, "conditions.ready", true))
      for (auto& address : api::strings(endpoint, "addresses")) out.insert(std::move(address));
  for (const auto& subset : api::list(json, "subsets"))
    for (const auto& address : api::list(subset, "notReadyAddresses")) out.emplace(api::str(address, "ip"));
  return out;
}

}  // namespace mk::apiserver
