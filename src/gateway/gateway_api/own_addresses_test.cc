#include "gateway_api/own_addresses.h"

#include <catch2/catch.hpp>

#include "gateway_api/cluster_fixture.h"
#include "gateway_api/condition_findings.h"

using namespace mk;
using namespace mk::gateway;

TEST_CASE("a Gateway opens its own ports only when its Service has the requested address") {
  Cluster cluster;
  api::Object service;
  cluster.world.service = [&service, others = cluster.world.service](const api::Key& key) {
    return key.name == "mk-gw-front" ? service : others(key);
  };
  const api::Object gateway =
      gateway_of(kHttp + ", {name: ssh, port: 22, protocol: TCP}", ", addresses: [{value: 'FD00:0::1'}]")
          .with([](api::Json& json) { api::set(json, "kind", "Gateway"); });
  ObjectsByKind judged;
  const auto status = [&] {
    judged = cluster.judge({gateway}, {route_of("rules: [{" + kToWeb + "}]")});
    return conditions(*api::find(judged.at("Gateway").at(0).json(), "status"));
  };
  const auto with_status = [&](const std::string& yaml) {
    service = service.with([&](api::Json& json) { api::set(json, "status", api::parse_yaml(yaml).value()); });
  };
  CHECK(status() == "Accepted=True/Accepted Programmed=False/Pending");
  CHECK((cluster.table.doors.empty() && condition_findings(judged).empty()));

  service = service_for(cluster.table.own_addresses.at(0), {});
  CHECK(service.annotation("metallb.io/loadBalancerIPs") == "fd00::1");
  CHECK(api::list(service.json(), "spec.ports").size() == 2);
  with_status(
      "{conditions: [{status: 'False', message: taken}], loadBalancer: {ingress: [{ip: 'fd00::2'}]}}");
  CHECK(status().ends_with("Programmed=False/AddressNotUsable"));
  CHECK(condition_findings(judged).at(0).message.ends_with("taken"));

  with_status("{loadBalancer: {ingress: [{ip: 'fd00::1'}]}}");
  CHECK(status().ends_with("Programmed=True/Programmed"));
  REQUIRE(cluster.table.doors.size() == 1);
  CHECK(cluster.find("a", "/", cluster.table.doors[0].port) != nullptr);
  CHECK(cluster.find("a", "/", kHttpPort) == nullptr);
}

TEST_CASE("each Gateway has a valid and distinct name for its Service") {
  std::set<std::string> names;
  for (const std::string& name :
       {std::string("a.b"), std::string("a-b"), std::string(200, 'x'), std::string(201, 'x')}) {
    const std::string made = service_key_of(object_of("{metadata: {name: " + name + "}}")).name;
    CHECK((made.size() <= 63 && made.find('.') == std::string::npos && names.insert(made).second));
  }
}
