#include <fmt/core.h>

#include "dnsendpoints/local_names_controller.h"
#include "kit/test_world.h"

using namespace mk;
using namespace mk::controller;
using namespace mk::controller::testing;
using namespace mk::api::resources;

namespace {

void ask_for_names(World& world, const std::string& name, const std::string& hosts,
                   const std::string& type = "LoadBalancer") {
  world.put(
      kServices,
      fmt::format("{{apiVersion: v1, kind: Service, metadata: {{name: {}, namespace: default, annotations: "
                  "{{mk.io/local-name: '{}'}}}}, spec: {{type: {}, ports: []}}}}",
                  name, hosts, type));
}

void route_names(World& world, const std::string& hosts) {
  world.put(
      kEndpointSlices,
      fmt::format("{{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {{name: a, namespace: "
                  "kube-system, labels: {{kubernetes.io/service-name: mk-gateway}}, annotations: "
                  "{{mk.io/local-names: '{}'}}}}}}",
                  hosts));
}

std::string stored_names(World& world) {
  const api::Object map = world.server.find(kConfigMaps, api::Key("kube-system", "mk-node-hosts"));
  return std::string(api::str(map.json(), "data.LocalNames"));
}

}  // namespace

TEST_CASE("a local name stays with its holder, also while that is replaced") {
  World world;
  ask_for_names(world, "older", "a.example,a.cluster.local,a..local");
  ask_for_names(world, "inner", "inner.local", "ClusterIP");
  ask_for_names(world, "till", " Till.local ");
  route_names(world, "shop.local=kube-system/mk-gateway,till.local=kube-system/mk-gateway");
  ask_for_names(world, "older", "shop.local,till.local");
  const std::string first = "shop.local=kube-system/mk-gateway,till.local=default/till";
  CHECK(stored_names(world) == first);
  route_names(world, "");
  world.settle(LocalNamesController::kHandover - std::chrono::seconds(10));
  route_names(world, "shop.local=kube-system/mk-gateway");
  world.settle(LocalNamesController::kHandover);
  CHECK(stored_names(world) == first);
  route_names(world, "");
  world.settle(LocalNamesController::kHandover);
  CHECK(stored_names(world) == "shop.local=default/older,till.local=default/till");
  ask_for_names(world, "older", "");
  CHECK(stored_names(world) == "till.local=default/till");
}

TEST_CASE("the Services of a namespace have at most 32 local names") {
  World world;
  std::string hosts;
  for (int i = 0; i < 1000; ++i) hosts += fmt::format("n{}.local,", i);
  ask_for_names(world, "greedy", hosts);
  ask_for_names(world, "another", "more.local");
  CHECK(api::parse_local_names(stored_names(world)).size() == 32);
}
