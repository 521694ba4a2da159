#include "health_ports.h"

#include <catch2/catch.hpp>

#include "mk/net/client.h"

using namespace mk;
using namespace mk::proxy;

TEST_CASE("a health port that is in use is tried again, and reports a proxy that cannot write its rules",
          "[proxy]") {
  rt::Loop loop;
  const auto clock = rt::make_real_clock();
  HealthPorts ports(loop, *clock, "127.0.0.1");
  auto body = [&]() -> rt::Task<> {
    const net::Handler silent = [](std::shared_ptr<net::Exchange>) -> rt::Task<> { co_return; };
    auto other =
        net::listen_http(loop, *clock, "127.0.0.1", 0, std::nullopt, net::ServerLimits(), silent).value();
    const std::string port = std::to_string(other->port());
    const api::Object service(
        api::parse_yaml(
            "{spec: {type: LoadBalancer, externalTrafficPolicy: Local, healthCheckNodePort: " + port + "}}")
            .value());
    ServicePort served;
    served.endpoints.emplace_back();
    served.endpoints.back().ready = served.endpoints.back().local = true;
    const api::Key key("ns", "web");
    ports.update(key, service, {served});
    ports.set_proxy_healthy(true);
    CHECK(ports.unserved() == std::set<std::string>{"ns/web"});
    co_await other->stop();
    other.reset();
    ports.update(key, service, {served});
    net::ClientOptions options;
    options.base_url = "http://127.0.0.1:" + port;
    const auto client = net::make_http_client(loop, *clock, options, own_data()).value();
    ports.set_proxy_healthy(false);
    CHECK_FALSE((co_await client->stream(net::Request("GET", "/healthz"))).ok());  // it waits for the rules
    for (const bool healthy : {true, false}) {
      ports.set_proxy_healthy(healthy);
      CHECK(ports.unserved().empty());
      const auto answer = co_await client->stream(net::Request("GET", "/healthz"));
      CHECK((answer.ok() ? (*answer)->head().status : 0) == (healthy ? 200 : 503));
    }
    co_await ports.stop();
  };
  rt::run_until_done(loop, body());
}
