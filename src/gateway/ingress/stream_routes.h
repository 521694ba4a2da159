#pragma once

#include <string>
#include <vector>

#include "ingress/translation.h"

// IngressRouteTCPs and IngressRouteUDPs, as tunnels. Pure.
namespace mk::gateway {

struct StreamRoute {
  api::Object owner;
  Route route;  // for one host at one port
  bool has_tls = false;
};

std::vector<std::string> names_of_stream_route(const api::Object& route);  // the arguments of HostSNI()
// The oldest first. They may conflict with each other and with the table.
std::vector<StreamRoute> read_stream_routes(Translation& translation);

}  // namespace mk::gateway
