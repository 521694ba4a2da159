#pragma once

#include <string>

#include "cni_config.h"
#include "routed_network.h"

// The CNI plugin "mk". The node leases a pod's addresses and releases them, so the plugin only creates eth0.
namespace mk::podnetwork::cni {

// What the node leaves for the plugin during an ADD, in a file with the name of the container.
Json describe_link(const std::string& sandbox_id, const RoutedNetwork::Lease& lease);

}  // namespace mk::podnetwork::cni
