#include "external_api.h"

#include <catch2/catch.hpp>

using namespace mk;
using namespace mk::proxy;

namespace {

api::Object server_at(const std::string& internal, const std::string& external) {
  return api::Object(api::parse_yaml("{status: {addresses: [{type: InternalIP, address: '" + internal +
                                     "'}, {type: ExternalIP, address: '" + external + "'}]}}")
                         .value());
}

std::string api_endpoints(const RemoteAgent& agent) {
  std::vector<ServicePort> ports(1);
  for (const char* ip : {"10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"})
    ports[0].endpoints.push_back({.ip = ip, .port = 6443, .ready = ports[0].endpoints.size() == 1});
  use_external_addresses(ports,
                         {server_at("10.0.0.1", "203.0.113.1"), server_at("10.0.0.2", "203.0.113.1"),
                          server_at("10.0.0.3", "2001:db8::3")},
                         agent);
  std::string out;
  for (const Endpoint& each : ports[0].endpoints) out += each.ip + (each.ready ? "(ready) " : " ");
  return out;
}

}  // namespace

TEST_CASE("pods of an agent in another network reach the API at the servers' external addresses") {
  CHECK(api_endpoints({"cloud.example", {}}) == "10.0.0.3 10.0.0.4 203.0.113.1(ready) ");
  const std::string internal = "10.0.0.1 10.0.0.2(ready) 10.0.0.3 10.0.0.4 ";
  CHECK(api_endpoints({"10.0.0.2", {}}) == internal);
  CHECK(api_endpoints({"cloud.example", {"203.0.113.1"}}) == internal);
}
