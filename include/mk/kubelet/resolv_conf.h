#pragma once

#include <optional>
#include <string>
#include <vector>

namespace mk::kubelet {

// The resolv.conf that the kubelet's arguments or configuration files name; "" if they name none or are
// invalid.
std::string resolv_conf_of(const std::vector<std::string>& arguments);
// The same for the nameservers of pods.
std::vector<std::string> cluster_dns_of(const std::vector<std::string>& arguments);
// The same for the one address that the kubelet listens on.
std::optional<std::string> listen_address_of(const std::vector<std::string>& arguments);

}  // namespace mk::kubelet
