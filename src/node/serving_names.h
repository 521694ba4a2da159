#pragma once

#include <string>
#include <vector>

#include "mk/instance/network_settings.h"
#include "mk/instance/options.h"
#include "mk/instance/own_addresses.h"

// The DNS names and the IP addresses of a server's serving certificate.
namespace mk::node {

std::vector<std::string> serving_names(const instance::Options& options, const std::string& node_name);
std::vector<std::string> serving_addresses(const instance::Options& options,
                                           const instance::NetworkSettings& network,
                                           const instance::OwnAddresses& own);

}  // namespace mk::node
