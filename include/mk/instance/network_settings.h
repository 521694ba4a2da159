#pragma once

#include <optional>
#include <string>
#include <vector>

#include "mk/base/ip.h"
#include "mk/base/ip_span.h"
#include "mk/base/result.h"
#include "mk/instance/options.h"

namespace mk::instance {

// The network flags, checked against each other, and what follows from them.
struct NetworkSettings {
  std::vector<IpRange> cluster, service;   // one of each family
  std::vector<std::string> cluster_dns;    // --cluster-dns, or the tenth address of each service range
  std::vector<std::string> api_addresses;  // the first of each; that of the kubernetes Service comes first
  int node_port_first = 0, node_port_last = 0;
  std::vector<IpSpan> load_balancer_pool;
  std::optional<IpAddress> virtual_ip;
};
Result<NetworkSettings> check_network(const Options& options);

bool has_default_ranges(const Options& options);
void use_ipv6_ranges(Options& options);  // the defaults of k3s for a machine without IPv4

bool binds_one_address(const Options& options);
// Where programs on a server's machine reach its API.
std::string local_api_url(const Options& options, int port);

bool is_address(const std::string& text);
bool is_loopback(const std::string& address);
std::optional<unsigned> parse_file_mode(const std::string& text);
std::vector<std::string> parts_of(std::string_view list);  // "a, b"

// "0.0.0.0", or "::" where there is IPv6: that one listens for both.
std::string every_address(const std::vector<IpRange>& cluster);
bool is_every_address(const std::string& address);

std::vector<IpFamily> families_of(const std::vector<IpRange>& ranges);
const std::string* address_of(const std::vector<std::string>& addresses, IpFamily family);

}  // namespace mk::instance
