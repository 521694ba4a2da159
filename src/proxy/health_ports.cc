#include "health_ports.h"

#include <set>

#include "mk/api/json.h"
#include "mk/api/views/corev1.h"
#include "mk/base/log.h"

namespace mk::proxy {
namespace {

constexpr Log kLog("proxy");

int port_of(api::corev1::Service service) {
  const auto spec = service.spec();
  const bool has_port = spec.type() == api::corev1::ServiceType::kLoadBalancer &&
                        spec.external_traffic_policy() == api::corev1::ServiceExternalTrafficPolicy::kLocal;
  return has_port ? static_cast<int>(spec.health_check_node_port()) : 0;
}

std::size_t ready_here(const std::vector<ServicePort>& ports) {
  std::set<std::string> pods;
  for (const auto& port : ports)
    for (const auto& endpoint : port.endpoints)
      if (endpoint.local && endpoint.ready) pods.insert(endpoint.ip);
  return pods.size();
}

}  // namespace

void HealthPorts::update(const api::Key& key, const api::Object& service,
                         const std::vector<ServicePort>& ports) {
  const int port = port_of(service);
  const std::string name = key.str();
  if (const auto found = doors_.find(name); found != doors_.end() && found->second.port != port) close(name);
  if (port == 0) return;
  Door& door = doors_[name];
  door.port = port;
  door.endpoints = ready_here(ports);
  if (!door.server) waiting_.insert(key);
}

void HealthPorts::set_proxy_healthy(bool healthy) {
  proxy_healthy_ = healthy;
  if (!healthy) return;
  for (const api::Key& key : std::exchange(waiting_, {}))
    if (const auto found = doors_.find(key.str()); found != doors_.end()) open(key, found->second);
}

void HealthPorts::open(const api::Key& key, Door& door) {
  net::Handler handler = [this, key](std::shared_ptr<net::Exchange> exchange) {
    return answer(std::move(exchange), key);
  };
  auto server = net::listen_http(loop_, clock_, address_, door.port, std::nullopt, net::ServerLimits(),
                                 std::move(handler));
  if (server.ok()) {
    door.server = std::move(*server);
    unserved_.erase(key.str());
  } else if (unserved_.insert(key.str()).second) {
    kLog.warn("cannot open the health check node port of a Service", "service", key.str(), "port", door.port,
              "error", server.error().message());
  }
}

void HealthPorts::close(const std::string& service) {
  auto door = doors_.extract(service);
  unserved_.erase(service);
  if (!door || !door.mapped().server) return;
  auto stop_server = [](std::unique_ptr<net::HttpServer> server) -> rt::Task<> { co_await server->stop(); };
  closing_.spawn("close a health port", stop_server(std::move(door.mapped().server)));
}

rt::Task<> HealthPorts::answer(std::shared_ptr<net::Exchange> exchange, api::Key service) const {
  const auto door = doors_.find(service.str());
  const std::size_t endpoints = door == doors_.end() ? 0 : door->second.endpoints;
  const api::JsonObject told{{"service", {{"namespace", service.ns}, {"name", service.name}}},
                             {"localEndpoints", endpoints},
                             {"serviceProxyHealthy", proxy_healthy_}};
  net::Response response(endpoints > 0 && proxy_healthy_ ? 200 : 503, "application/json", api::to_json(told));
  response.headers.set("X-Load-Balancing-Endpoint-Weight", std::to_string(endpoints));
  (void)co_await exchange->respond(std::move(response));
}

rt::Task<> HealthPorts::stop() {
  for (auto& [service, door] : doors_)
    if (door.server) co_await door.server->stop();
  doors_.clear();
  co_await closing_.stop();
}

}  // namespace mk::proxy
