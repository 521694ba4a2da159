#pragma once

#include <map>
#include <string>
#include <vector>

#include "mk/base/result.h"
#include "table/ports.h"

// The ports for IngressRouteTCPs and IngressRouteUDPs beside web and websecure. Pure.
namespace mk::gateway {

struct EntryPoint {
  std::string name;
  int port;  // as routes name it
};

Result<int> parse_gateway_port(std::string_view text);
// "ssh=2222,dns=53/udp"
Result<std::vector<EntryPoint>> parse_entry_points(std::string_view text);

using ChartValues = std::multimap<std::string, std::string>;  // by dotted path, in lower case

// Takes the ports that Traefik's chart opens on the nodes out of `values`, and returns them as settings.
std::map<std::string, std::string> take_chart_ports(ChartValues& values);

}  // namespace mk::gateway
