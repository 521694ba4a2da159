#include "dnsendpoints/dns_endpoints_controller.h"
#include "kit/test_world.h"

using namespace mk;
using namespace mk::controller;
using namespace mk::controller::testing;
using namespace mk::api::resources;

namespace {

constexpr const char* kService =
    "{apiVersion: v1, kind: Service, metadata: {name: kube-dns, namespace: kube-system}, spec: {ports: []}}";
const api::Key kSlice("kube-system", "kube-dns-nodes-ipv4");

std::string node(const std::string& name, const std::string& address, const std::string& ready) {
  return "{apiVersion: v1, kind: Node, metadata: {name: " + name +
         "}, status: {addresses: [{type: InternalIP, address: " + address +
         "}], conditions: [{type: Ready, status: '" + ready + "'}]}}";
}

std::string endpoints(World& world) {
  std::string out;
  const auto slice = world.server.find(kEndpointSlices, kSlice);
  for (const auto& endpoint : api::list(slice.json(), "endpoints"))
    out +=
        std::string(api::str(endpoint, "nodeName")) + " " + api::strings(endpoint, "addresses").front() + " ";
  return out;
}

}  // namespace

TEST_CASE("where plugins lead pods to Services, the ready nodes are the endpoints of DNS") {
  ManagerOptions options;
  options.node_dns_port = 10053;
  World world(options);
  world.put(kServices, kService);
  world.put(kNodes, node("b", "192.0.2.2", "True").c_str());
  world.put(kNodes, node("a", "192.0.2.1", "True").c_str());
  world.put(kNodes, node("c", "192.0.2.3", "False").c_str());
  CHECK(endpoints(world) == "a 192.0.2.1 b 192.0.2.2 ");
  const auto slice = world.server.find(kEndpointSlices, kSlice);
  CHECK(api::num(api::list(slice.json(), "ports").at(0), "port") == 10053);
  CHECK(api::str(api::list(api::list(slice.json(), "endpoints").at(1), "hints.forNodes").at(0), "name") ==
        "b");
  CHECK(slice.label("kubernetes.io/service-name") == "kube-dns");
  CHECK_FALSE(world.server.find(kEndpointSlices, api::Key("kube-system", "kube-dns-nodes-ipv6")));
  // Somebody's own DNS has the name now.
  api::Json service = world.server.find(kServices, api::Key("kube-system", "kube-dns")).json();
  api::set(service, "spec.selector", api::JsonObject{{"k8s-app", "kube-dns"}});
  world.server.put(kServices, service);
  world.settle();
  CHECK(endpoints(world).empty());
}

TEST_CASE("elsewhere DNS has no endpoints") {
  World world;
  world.put(kServices, kService);
  world.put(kEndpointSlices,
            "{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, endpoints: [], "
            "metadata: {name: kube-dns-nodes-ipv4, namespace: kube-system}}");
  world.put(kNodes, node("a", "192.0.2.1", "True").c_str());
  CHECK_FALSE(world.server.find(kEndpointSlices, kSlice));
}
