#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cacher/cacher.h"

namespace mk::apiserver {

// "[https:]name[:port]", as the proxy subresources of pods, services and nodes name what they mean.
struct ProxyName {
  std::string scheme = "http", name, port;  // port: a number, a name, or ""
};
Result<ProxyName> parse_proxy_name(std::string_view text);

// Where a request goes: "http://10.42.0.7:8080". kServiceUnavailable names what is missing.
Result<std::string> pod_address(const api::Object& pod, const ProxyName& name);
Result<std::string> node_address(const api::Object& node, const ProxyName& name);  // name.port is a number
// `turn` chooses among the ready endpoints.
Result<std::string> service_address(const api::Object& service, const std::vector<api::Object>& slices,
                                    const ProxyName& name, std::size_t turn);
// The same, with the slices that the cache has of it.
Result<std::string> find_service_address(Cacher& cacher, const api::Object& service, const ProxyName& name,
                                         std::size_t turn);
// The same for services/proxy, which connects only to endpoints that are pods of the Service's namespace.
// Otherwise an author of endpoints could use the server to reach any host of the server's network.
Result<std::string> find_service_pod_address(Cacher& cacher, const api::Object& service,
                                             const ProxyName& name, std::size_t turn);

}  // namespace mk::apiserver
