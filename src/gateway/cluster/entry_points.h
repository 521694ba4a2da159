#pragma once

#include <map>
#include <optional>
#include <set>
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

inline constexpr const char* kSourceRangesAnnotation =
    "service.beta.kubernetes.io/load-balancer-source-ranges";

struct ChartPorts {
  std::map<std::string, std::string> settings;
  std::map<std::string, std::vector<IpRange>> limited;  // by entry point: its clients outside the cluster
  std::set<std::string> disabled;                       // entry points that Traefik would not have
  std::set<std::string> unexposed;                      // the paths that keep web or websecure in the cluster
  // Paths that cannot be applied, and the entry points that they close.
  std::map<std::string, std::set<std::string>> unusable;
  std::optional<int> redirect_port;  // of web
  bool redirects_permanently = true;
};

// Takes the values that say where and to whom Traefik's chart opens its ports out of `values`.
ChartPorts take_chart_ports(ChartValues& values);

}  // namespace mk::gateway
