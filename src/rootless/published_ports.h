#pragma once

#include <compare>
#include <string>
#include <vector>

#include "mk/api/object.h"

// The ports of a rootless node that its host gets. Pure.
namespace mk::rootless {

struct PublishedPort {
  std::string protocol;  // "TCP", "UDP" or "SCTP"
  int port = 0;
  std::string target;        // the address in the network namespace
  std::string host_address;  // of the listener

  auto operator<=>(const PublishedPort&) const = default;
};

// The host's addresses for --bind-address, which is "" if it was not given. They always cover 127.0.0.1.
std::vector<std::string> host_addresses(const std::string& bind_address);

// Node ports, the ports of a load balancer that has an address, and those of the ingress gateway.
std::vector<PublishedPort> published_ports(const api::Object& service, const std::string& bind_address);

}  // namespace mk::rootless
