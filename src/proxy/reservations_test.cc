#include "reservations.h"

#include <catch2/catch.hpp>

#include "rules.h"

using namespace mk;
using namespace mk::proxy;

namespace {

api::Object object(const std::string& yaml) {
  return api::Object(api::parse_yaml(yaml).value());
}

// A server that advertises 192.0.2.1 and whose node has 192.0.2.2.
Reservations cluster(const std::string& api_port) {
  ProxyOptions options;
  options.cluster_cidr = ip_ranges("10.42.0.0/16");
  options.service_cidr = ip_ranges("10.43.0.0/16");
  const auto slice = object(
      "{metadata: {name: kubernetes, annotations: {mk.io/peer-ports: '2390'}}, "
      "endpoints: [{addresses: [192.0.2.1]}], ports: [{port: " +
      api_port + "}]}");
  api::Objects servers;
  servers.push_back(
      object("{metadata: {name: s}, status: {addresses: [{type: InternalIP, address: 192.0.2.2}], "
             "daemonEndpoints: {kubeletEndpoint: {Port: 11250}}}}"));
  return Reservations(options, slice, servers);
}

// Does a Service without endpoints get a rule other than that of its cluster IP?
bool gets_rules(const std::string& spec, const std::string& status = "{}",
                const std::string& api_port = "6443") {
  const auto service =
      object("{metadata: {namespace: ns, name: s}, spec: {type: LoadBalancer, clusterIP: 10.43.0.7, " + spec +
             "}, status: " + status + "}");
  auto ports = read_service(IpFamily::kV4, service, {}, {"n1"});
  const bool refused = !cluster(api_port).enforce(ports).empty();
  const Chain external{Table::kFilter, "MK-EXTERNAL"};
  const bool ruled =
      make_rules(ports, Facts()).shared.contains(external) || !make_guards(ports, Facts()).shared.empty();
  CHECK(ruled != refused);
  return ruled;
}

bool external(const std::string& ip, const std::string& port) {
  return gets_rules("externalIPs: [" + ip + "], ports: [{port: " + port + "}]");
}

bool balanced(const std::string& ip, const std::string& port, bool pooled = false) {
  const std::string conditions = pooled ? "{type: PoolAddresses, status: 'True', message: " + ip + "}" : "";
  return gets_rules("ports: [{port: " + port + "}]",
                    "{loadBalancer: {ingress: [{ip: " + ip + "}]}, conditions: [" + conditions + "]}");
}

}  // namespace

TEST_CASE("no frontend of a Service gets rules for a server's API, peer or kubelet port") {
  for (const std::string port : {"6443", "2390", "10250", "11250"}) {
    for (const char* ip : {"192.0.2.1", "192.0.2.2"}) {
      INFO(ip << ":" << port);
      CHECK_FALSE(external(ip, port));
      CHECK_FALSE(balanced(ip, port));
      CHECK_FALSE(balanced(ip, port, true));
    }
    CHECK_FALSE(external("198.51.100.1", port));
    CHECK_FALSE(gets_rules("ports: [{port: 80, nodePort: " + port + "}]"));
  }
  CHECK_FALSE(balanced("192.0.2.50", "10250"));  // an agent
}

TEST_CASE("no frontend of a Service gets rules for a port of the pod network") {
  for (const char* ip : {"192.0.2.1", "192.0.2.50"}) {
    CHECK_FALSE(balanced(ip, "8472, protocol: UDP"));
    for (const std::string port : {"8472", "51820", "51821"})
      CHECK_FALSE(external(ip, port + ", protocol: UDP"));
  }
  CHECK_FALSE(gets_rules("ports: [{port: 80, protocol: UDP, nodePort: 8472}]"));
  CHECK(balanced("192.0.2.1", "8472"));
  CHECK(balanced("198.51.100.1", "8472, protocol: UDP", true));
  CHECK(balanced("192.0.2.1", "51820, protocol: UDP"));  // a VPN server in a cluster with VXLAN

  std::vector<ServicePort> ports(1);
  ports[0].protocol = "udp";
  ports[0].port = ports[0].node_port = 51820;
  ports[0].load_balancer_ips = {"192.0.2.50"};
  const auto node = object("{metadata: {annotations: {mk.io/pod-network: wireguard-native}}}");
  CHECK(Reservations({}, {}, {}, node).enforce(ports).size() == 2);
}

TEST_CASE("other ports, UDP and a load balancer's own address are not reserved") {
  CHECK(external("192.0.2.1", "80"));
  CHECK(balanced("192.0.2.1", "80"));
  CHECK(external("192.0.2.1", "6443, protocol: UDP"));
  CHECK(balanced("198.51.100.1", "6443"));
  CHECK(balanced("198.51.100.1", "10250", true));
  CHECK(gets_rules("ports: [{port: 6443, nodePort: 30443}]"));
  CHECK(gets_rules("externalIPs: [198.51.100.1], ports: [{port: 443}]", "{}", "443"));
  CHECK_FALSE(gets_rules("externalIPs: [192.0.2.1], ports: [{port: 443}]", "{}", "443"));
}

TEST_CASE("a stored Service takes over no loopback address, cluster IP or pod") {
  for (const char* ip : {"127.0.0.1", "0.0.0.0", "169.254.0.7", "10.43.0.1", "10.42.3.4"}) {
    INFO(ip);
    CHECK_FALSE(external(ip, "443"));
    CHECK_FALSE(balanced(ip, "443"));
  }
}
