#include "serving_names.h"

#include <algorithm>
#include <set>

#include "mk/instance/host_names.h"

namespace mk::node {

// The order matters: a join takes the first name after those of the API for the node name.
std::vector<std::string> serving_names(const instance::Options& options, const std::string& node_name) {
  std::vector<std::string> names = {"localhost",
                                    "kubernetes",
                                    "kubernetes.default",
                                    "kubernetes.default.svc",
                                    "kubernetes.default.svc." + options.cluster_domain,
                                    node_name};
  for (const auto& san : options.tls_san)
    if (!instance::is_address(san) && instance::is_host_name(san)) names.push_back(san);
  // Avahi announces the host's name.
  if (const std::string local = node_name + ".local";
      node_name.find('.') == std::string::npos && std::ranges::count(names, local) == 0)
    names.push_back(local);
  return names;
}

std::vector<std::string> serving_addresses(const instance::Options& options,
                                           const instance::NetworkSettings& network,
                                           const instance::OwnAddresses& own) {
  std::set<std::string> addresses = {"127.0.0.1", own.advertised};
  if (of_family(network.cluster, IpFamily::kV6) != nullptr) addresses.insert("::1");
  if (instance::binds_one_address(options)) addresses.insert(options.bind_address);
  addresses.insert(own.node.begin(), own.node.end());
  addresses.insert(network.api_addresses.begin(), network.api_addresses.end());
  if (network.virtual_ip) addresses.insert(network.virtual_ip->str());
  for (const auto* given : {&options.node_external_ip, &options.tls_san})
    for (const auto& address : *given)
      if (instance::is_address(address)) addresses.insert(address);
  return {addresses.begin(), addresses.end()};
}

}  // namespace mk::node
