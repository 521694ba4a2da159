#include "proxy_doors.h"

#include "mk/base/argument.h"
#include "mk/base/log.h"
#include "mk/base/problems.h"
#include "mk/base/strings.h"
#include "mk/instance/network_settings.h"

namespace mk::node {
namespace {

constexpr Log kLog("node");

Result<void> read_address(std::string_view text, std::string& address, int& port) {
  const bool alone = instance::is_address(std::string(text));
  const std::string host = alone ? std::string(text) : host_of(text);
  const auto number = alone ? port : parse_int(text.substr(text.rfind(':') + 1)).value_or(0);
  if (!instance::is_address(host) || number < 1 || number > 65535)
    return Error(Failure::kBadSetting,
                 std::string(text) + " is not an address like 0.0.0.0 or 0.0.0.0:10249");
  address = host;
  port = static_cast<int>(number);
  return ok();
}

Result<void> read_node_port_addresses(std::string_view text, ProxyAddresses& out) {
  if (text.empty()) return ok();
  for (const std::string_view item : split(text, ',')) {
    if (item == "primary") {
      out.node_ports_at_primary = true;
      continue;
    }
    const auto ranges = ip_ranges(item == "localhost" ? "127.0.0.0/8,::1/128"
                                  : item == "all"     ? "0.0.0.0/0,::/0"
                                                      : item);
    if (ranges.empty())
      return Error(Failure::kBadSetting,
                   "\"" + std::string(item) + "\" is neither a CIDR nor one of primary, localhost and all");
    out.node_port_ranges.insert(out.node_port_ranges.end(), ranges.begin(), ranges.end());
  }
  return ok();
}

rt::Task<> answer(std::shared_ptr<net::Exchange> exchange, int status, std::string type, std::string body) {
  (void)co_await exchange->respond(net::Response(status, std::move(type), std::move(body)));
}

}  // namespace

IpSet ProxyAddresses::node_port_addresses(const std::vector<std::string>& node_ips) const {
  std::vector<IpRange> ranges = node_port_ranges;
  for (const std::string& text : node_ips)
    if (const auto address = IpAddress::parse(text); address && node_ports_at_primary)
      ranges.push_back(IpSet::only(*address));
  const IpSet all = IpSet::all();
  for (const IpRange& whole : all.ranges())
    if (of_family(ranges, whole.family()) == nullptr) ranges.push_back(whole);
  return IpSet(std::move(ranges));
}

Result<ProxyAddresses> read_proxy_arguments(const std::vector<std::string>& arguments) {
  ProxyAddresses out;
  for (const auto& text : arguments) {
    const Argument argument(text);
    const auto [name, value] = std::pair(argument.name, argument.value);
    Result<void> read = ok();
    if (name == "metrics-bind-address") {
      read = read_address(value, out.metrics_address, out.metrics_port);
    } else if (name == "healthz-bind-address") {
      read = read_address(value, out.health_address, out.health_port);
    } else if (name == "nodeport-addresses") {
      read = read_node_port_addresses(value, out);
    } else {
      report_unsupported_setting("--kube-proxy-arg " + std::string(name) + " has no effect in mk");
    }
    if (!read.ok()) return std::move(read).error().wrap("--kube-proxy-arg " + std::string(name));
  }
  return out;
}

void ProxyDoors::open(const ProxyAddresses& addresses, const proxy::Proxy& proxy) {
  listen(addresses.metrics_address, addresses.metrics_port, [this](std::shared_ptr<net::Exchange> exchange) {
    const auto path = exchange->request().path();
    if (path == "/metrics") return answer(exchange, 200, "text/plain; version=0.0.4", metrics_.text());
    if (path == "/healthz") return answer(exchange, 200, "text/plain", "ok");
    if (path == "/proxyMode") return answer(exchange, 200, "text/plain", "iptables");
    return answer(exchange, 404, "text/plain", "404 page not found\n");
  });
  listen(addresses.health_address, addresses.health_port,
         [this, &proxy](std::shared_ptr<net::Exchange> exchange) {
           const auto path = exchange->request().path();
           if (path != "/healthz" && path != "/livez")
             return answer(exchange, 404, "text/plain", "404 page not found\n");
           const std::string now = rt::format_time(clock_.now());
           const std::string updated = proxy.up_to_date() ? now : rt::format_time(proxy.updated_at());
           return answer(exchange, proxy.up_to_date() ? 200 : 503, "application/json",
                         "{\"lastUpdated\": \"" + updated + "\",\"currentTime\": \"" + now + "\"}");
         });
}

void ProxyDoors::listen(const std::string& address, int port, net::Handler handler) {
  auto server =
      net::listen_http(loop_, clock_, address, port, std::nullopt, net::ServerLimits(), std::move(handler));
  if (server.ok())
    servers_.push_back(std::move(*server));
  else
    kLog.warn("a port of the service proxy cannot be opened", "address", address, "port", port, "error",
              server.error().message());
}

rt::Task<> ProxyDoors::close() {
  for (const auto& server : servers_) co_await server->stop();
  servers_.clear();
}

}  // namespace mk::node
