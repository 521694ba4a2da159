#include "cluster/entry_points.h"

#include <algorithm>
#include <set>

#include "mk/api/overlay_ports.h"
#include "mk/base/strings.h"
#include "table/patterns.h"
#include "table/text.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kEntryPointsMax = 64;

// The chart's Service restricts its clients, or is not reachable from outside. The gateway's ports would be.
bool is_chart_service_closed(const ChartValues& values) {
  return std::ranges::any_of(values, [](const auto& each) {
    const auto& [path, value] = each;
    return path.find("sourceranges") != std::string::npos ||
           path.find("source-ranges") != std::string::npos ||
           (path == "service.enabled" && value == "false") ||
           ((path == "service.type" || path == "service.spec.type") && value != "LoadBalancer");
  });
}

}  // namespace

Result<int> parse_gateway_port(std::string_view text) {
  const auto number = parse_int(text).value_or(0);
  if (number < 1 || number > 65535) return invalid("\"" + std::string(text) + "\" is not a port");
  if (is_cluster_port(static_cast<int>(number)) || number == api::kVxlanPort)
    return invalid("port " + std::string(text) + " is reserved for the cluster");
  return static_cast<int>(number);
}

Result<std::vector<EntryPoint>> parse_entry_points(std::string_view text) {
  const auto form = make_pattern(R"(^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?=\d+(/tcp|/udp)?$)");
  std::vector<EntryPoint> out;
  for (const std::string& item : split_list(to_lower(text))) {
    if (!form || !matches_part(*form, item)) return invalid(item + " is not NAME=PORT or NAME=PORT/udp");
    const auto equals = item.find('=');
    MK_ASSIGN(const int number, parse_gateway_port(item.substr(equals + 1, item.find('/') - equals - 1)));
    EntryPoint next{item.substr(0, equals),
                    port_in(item.ends_with("/udp") ? kUdpEntryPoints : kTcpEntryPoints, number)};
    const auto is_same = [&next](const EntryPoint& each) {
      return each.name == next.name || each.port == next.port;
    };
    if (next.name == "web" || next.name == "websecure" || std::ranges::any_of(out, is_same))
      return invalid("the name or the port of " + item + " is in use");
    if (out.size() == kEntryPointsMax) return invalid("there are more than 64 entry points");
    out.push_back(std::move(next));
  }
  return out;
}

std::map<std::string, std::string> take_chart_ports(ChartValues& values) {
  std::set<std::string> names;
  for (const auto& [path, value] : values)
    if (const auto parts = split(path, '.'); parts.size() > 2 && parts[0] == "entrypoints")
      names.emplace(parts[1]);
  const bool is_closed = is_chart_service_closed(values);
  std::map<std::string, std::string> out;
  for (const std::string& name : names) {
    const std::string prefix = "entrypoints." + name + ".";
    const auto field = [&](const char* key) {
      const auto found = values.find(prefix + key);
      return found == values.end() ? "" : found->second;
    };
    const bool is_web = name == "web" || name == "websecure";
    std::string port = field("exposedport");
    if (!is_web) {
      const bool is_exposed = !is_closed && (field("expose") == "true" || field("expose.default") == "true");
      port = !is_exposed ? field("hostport") : port.empty() ? field("port") : port;
    }
    // The last two serve Traefik's own dashboard and metrics.
    if (port.empty() || name == "traefik" || name == "metrics") continue;
    if (is_web) {
      out[name == "web" ? "http-port" : "https-port"] = port;
      values.erase(prefix + "exposedport");
      continue;
    }
    out["entry-points"] += name + "=" + port + (to_lower(field("protocol")) == "udp" ? "/udp," : ",");
    for (const char* key : {"port", "exposedport", "hostport", "protocol", "expose", "expose.default"})
      values.erase(prefix + key);
  }
  return out;
}

}  // namespace mk::gateway
