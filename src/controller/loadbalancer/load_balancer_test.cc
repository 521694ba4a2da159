#include "kit/test_world.h"
#include "mk/api/load_balancers.h"

using namespace mk;
using namespace mk::controller::testing;
using api::resources::kEndpointSlices, api::resources::kNodes, api::resources::kServices;

namespace {

void add_node(World& world, const std::string& name, const std::string& address,
              const std::string& labels = "") {
  world.put(
      kNodes,
      ("{metadata: {name: " + name + ", labels: {" + labels +
       "}}, status: {conditions: [{type: Ready, status: 'True'}], addresses: [{type: InternalIP, address: " +
       address + "}]}}")
          .c_str());
}

void add_service(World& world, const std::string& name, const std::string& port, const std::string& more = "",
                 const std::string& labels = "") {
  world.put(kServices,
            ("{metadata: {namespace: default, name: " + name + ", labels: {" + labels +
             "}}, spec: {type: LoadBalancer, ports: [{port: " + port + ", protocol: TCP}]" + more + "}}")
                .c_str());
}

std::string addresses(World& world, const char* name) {
  const auto service = world.server.find(kServices, api::Key("default", name));
  std::string out;
  for (const auto& ingress : api::list(service.json(), "status.loadBalancer.ingress"))
    out += std::string(api::str(ingress, "ip")) + " ";
  return out;
}

std::string why(World& world, const char* name) {
  return condition(world.server.find(kServices, api::Key("default", name)), "NodeAddresses", "message");
}

}  // namespace

TEST_CASE("a load balancer has the addresses of the nodes that are ready") {
  World world;
  add_service(world, "web", "80");
  CHECK(why(world, "web") == "no eligible node is ready");
  add_node(world, "a", "10.0.0.1");
  add_node(world, "b", "10.0.0.2");
  CHECK(addresses(world, "web") == "10.0.0.1 10.0.0.2 ");
  world.put(kNodes,
            "{metadata: {name: b}, status: {conditions: [{type: Ready, status: Unknown}], addresses: "
            "[{type: InternalIP, address: 10.0.0.2}]}}");
  CHECK(addresses(world, "web") == "10.0.0.1 ");
  edit(world, kServices, "web", [](api::Json& json) { api::set(json, "spec.type", "ClusterIP"); });
  CHECK(addresses(world, "web").empty());
  CHECK(why(world, "web") == "absent");
}

TEST_CASE("a port of a node belongs to the first service, and the cluster's own to none") {
  World world;
  add_node(world, "a", "10.0.0.1");
  world.put(
      kEndpointSlices,
      "{metadata: {namespace: default, name: kubernetes, labels: {kubernetes.io/service-name: kubernetes}}, "
      "endpoints: [{addresses: [10.0.0.1]}], ports: [{port: 6443}]}");
  add_service(world, "first", "80");
  add_service(world, "second", "80");
  add_service(world, "api", "6443");
  add_service(world, "kubelet", "10250");
  CHECK(addresses(world, "first") == "10.0.0.1 ");
  CHECK(why(world, "second") == "port TCP/80 of node a belongs to Service default/first");
  CHECK(why(world, "api") == "port TCP/6443 of node a belongs to the API server");
  CHECK(why(world, "kubelet") == "port TCP/10250 of node a belongs to the kubelet");
  add_service(world, "earlier", "80");  // by name, and of the same second
  CHECK(addresses(world, "first") == "10.0.0.1 ");
  world.server.erase(kServices, api::Key("default", "first"));
  world.settle();
  CHECK(addresses(world, "earlier") + addresses(world, "second") == "10.0.0.1 ");
}

TEST_CASE("a load balancer gets no port that the pod network uses") {
  World world;
  add_node(world, "a", "10.0.0.1");
  for (const std::string port : {"8472", "51820"})
    world.put(kServices, ("{metadata: {namespace: default, name: udp" + port +
                          "}, spec: {type: LoadBalancer, ports: [{protocol: UDP, port: " + port + "}]}}")
                             .c_str());
  CHECK(why(world, "udp8472") == "port UDP/8472 of node a belongs to the pod network");
  CHECK(addresses(world, "udp51820") == "10.0.0.1 ");
  world.put(kNodes, "{metadata: {name: b, annotations: {mk.io/pod-network: wireguard-native}}}");
  CHECK(addresses(world, "udp51820").empty());
}

TEST_CASE("labels choose nodes as with k3s, and a local policy those with a pod") {
  World world;
  add_node(world, "a", "10.0.0.1",
           "svccontroller.k3s.cattle.io/enablelb: 'true', svccontroller.k3s.cattle.io/lbpool: shop");
  add_node(world, "b", "10.0.0.2",
           "svccontroller.k3s.cattle.io/enablelb: 'true', lbpool.svccontroller.k3s.cattle.io/mail: 'true'");
  add_node(world, "c", "10.0.0.3");
  add_service(world, "mail", "25", "", "svccontroller.k3s.cattle.io/lbpool: mail");
  CHECK(addresses(world, "mail") == "10.0.0.2 ");
  add_service(world, "web", "80");
  add_service(world, "pool", "81", "", "svccontroller.k3s.cattle.io/lbpool: shop");
  add_service(world, "local", "82", ", externalTrafficPolicy: Local");
  CHECK(addresses(world, "web") == "10.0.0.1 10.0.0.2 ");
  CHECK(addresses(world, "pool") == "10.0.0.1 ");
  CHECK(addresses(world, "local").empty());
  world.put(
      kEndpointSlices,
      "{metadata: {namespace: default, name: local, labels: {kubernetes.io/service-name: local}}, endpoints: "
      "[{addresses: [10.42.0.2], nodeName: b, conditions: {ready: true}}]}");
  CHECK(addresses(world, "local") == "10.0.0.2 ");
}

TEST_CASE("addresses that another controller gives stay") {
  World world;
  add_node(world, "a", "10.0.0.1");
  add_service(world, "classy", "80", ", loadBalancerClass: example.com/mine");
  CHECK(addresses(world, "classy").empty());
  add_service(world, "web", "80");
  edit(world, kServices, "web", [](api::Json& json) {
    api::set(json, "status.loadBalancer", *api::parse_yaml("{ingress: [{ip: 192.168.1.240}]}"));
  });
  add_node(world, "b", "10.0.0.2");
  CHECK(addresses(world, "web") == "192.168.1.240 ");
}

TEST_CASE("without this component its addresses are taken back") {
  controller::ManagerOptions options;
  options.service_lb = false;
  World world(options);
  add_node(world, "a", "10.0.0.1");
  world.put(kServices,
            "{metadata: {namespace: default, name: web}, spec: {type: LoadBalancer}, status: {loadBalancer: "
            "{ingress: [{ip: "
            "10.0.0.1}]}, conditions: [{type: NodeAddresses, status: 'True', message: 10.0.0.1}]}}");
  CHECK(addresses(world, "web").empty());
  CHECK(why(world, "web") == "absent");
}

TEST_CASE("a load balancer has the nodes' addresses of its own families") {
  World world;
  add_node(world, "a", "10.0.0.1}, {type: InternalIP, address: 'fd00::1'");
  add_service(world, "both", "80", ", ipFamilies: [IPv4, IPv6]");
  add_service(world, "six", "81", ", ipFamilies: [IPv6]");
  add_service(world, "four", "82", ", ipFamilies: [IPv4]");
  CHECK(addresses(world, "both") == "10.0.0.1 fd00::1 ");
  CHECK(addresses(world, "six") == "fd00::1 ");
  CHECK(addresses(world, "four") == "10.0.0.1 ");
}

namespace {

controller::ManagerOptions with_pool(std::initializer_list<const char*> texts) {
  controller::ManagerOptions options;
  for (const char* text : texts) options.load_balancer_pool.push_back(*IpSpan::parse(text));
  return options;
}

std::string why_not(World& world, const char* name) {
  return condition(world.server.find(kServices, api::Key("default", name)), api::kPoolAddresses, "message");
}

}  // namespace

TEST_CASE("a load balancer keeps its address of the pool, and no other has it meanwhile") {
  World world(with_pool({"10.0.1.0-10.0.1.2"}));
  add_node(world, "a", "10.0.1.1");  // .0 is a network's, .1 the node's
  add_service(world, "web", "80");
  add_service(world, "late", "80");
  CHECK(addresses(world, "web") == "10.0.1.2 ");
  CHECK(why_not(world, "web") == "10.0.1.2");
  CHECK(why(world, "web") == "absent");
  CHECK(why_not(world, "late") == "the pool has no free IPv4 address");
  const auto reasons = world.event_reasons();
  CHECK(std::count(reasons.begin(), reasons.end(), "PoolExhausted") == 1);
  edit(world, kServices, "web", [](api::Json& json) { api::set(json, "spec.sessionAffinity", "ClientIP"); });
  CHECK(addresses(world, "web") == "10.0.1.2 ");
  edit(world, kServices, "web", [](api::Json& json) { api::set(json, "spec.type", "ClusterIP"); });
  CHECK(addresses(world, "web").empty());
  CHECK(why_not(world, "web") == "absent");
  CHECK(addresses(world, "late") == "10.0.1.2 ");
  world.server.erase(kServices, api::Key("default", "late"));
  world.settle();
  add_service(world, "next", "80");
  CHECK(addresses(world, "next") == "10.0.1.2 ");
}

TEST_CASE("a restored load balancer gets its former address if that is free") {
  World world(with_pool({"10.0.1.1-10.0.1.3"}));
  for (const std::string name : {"first", "second"})
    world.put(kServices, ("{metadata: {namespace: default, name: " + name +
                          ", annotations: {mk.io/former-addresses: 10.0.1.3}}, "
                          "spec: {type: LoadBalancer, ports: [{port: 80, protocol: TCP}]}}")
                             .c_str());
  CHECK(addresses(world, "first") == "10.0.1.3 ");
  CHECK(addresses(world, "second") == "10.0.1.1 ");
}

TEST_CASE("a load balancer may choose its address") {
  World world(with_pool({"10.0.1.4/30", "fd00::8/126"}));
  add_service(world, "spec", "80", ", loadBalancerIP: 10.0.1.6");
  add_service(world, "same", "80", ", loadBalancerIP: 10.0.1.6");
  add_service(world, "away", "80", ", loadBalancerIP: 10.0.2.1");
  add_service(world, "six", "80", ", loadBalancerIP: 'fd00::9'");
  CHECK(addresses(world, "spec") == "10.0.1.6 ");
  CHECK(why_not(world, "same") == "10.0.1.6 belongs to default/spec");
  CHECK(why_not(world, "away") == "10.0.2.1 is not an address of the pool");
  CHECK(why_not(world, "six") == "fd00::9 is not one address of each family");
  edit(world, kServices, "spec", [](api::Json& json) { api::set(json, "spec.loadBalancerIP", "10.0.1.7"); });
  CHECK(addresses(world, "spec") == "10.0.1.7 ");
  CHECK(addresses(world, "same") == "10.0.1.6 ");
  edit(world, kServices, "same", [](api::Json& json) {
    json.at("metadata").as_object()["annotations"] = {{"metallb.io/loadBalancerIPs", "10.0.1.4, fd00::a"}};
    api::set(json, "spec.ipFamilies", api::JsonArray{"IPv6", "IPv4"});
  });
  CHECK(addresses(world, "same") == "fd00::a 10.0.1.4 ");
}

TEST_CASE("a load balancer has an address of the pool for each of its families") {
  World world(with_pool({"10.0.1.1", "fd00::8/126"}));
  add_service(world, "both", "80", ", ipFamilies: [IPv4, IPv6], ipFamilyPolicy: RequireDualStack");
  add_service(world, "more", "80", ", ipFamilies: [IPv4, IPv6], ipFamilyPolicy: RequireDualStack");
  add_service(world, "some", "80", ", ipFamilies: [IPv4, IPv6], ipFamilyPolicy: PreferDualStack");
  CHECK(addresses(world, "both") == "10.0.1.1 fd00::8 ");
  CHECK(why_not(world, "more") == "the pool has no free IPv4 address");
  CHECK(addresses(world, "some") == "fd00::9 ");
}

TEST_CASE("load balancers follow the flag, from the nodes' addresses to the pool and back") {
  const char* const service =
      "{metadata: {namespace: default, name: web}, spec: {type: LoadBalancer, ports: [{port: 80}]}, status: "
      "{loadBalancer: {ingress: [{ip: 10.0.0.1}]}, conditions: [{type: NodeAddresses, status: 'True', "
      "message: "
      "10.0.0.1}]}}";
  World pool(with_pool({"10.0.1.1"}));
  add_node(pool, "a", "10.0.0.1");
  pool.put(kServices, service);
  CHECK(addresses(pool, "web") == "10.0.1.1 ");
  CHECK(why(pool, "web") == "absent");
  World nodes;
  add_node(nodes, "a", "10.0.0.1");
  nodes.server.put(kServices, pool.server.find(kServices, api::Key("default", "web")).json());
  nodes.settle();
  CHECK(addresses(nodes, "web") == "10.0.0.1 ");
  CHECK(why_not(nodes, "web") == "absent");
  auto without = with_pool({"10.0.1.1"});
  without.service_lb = false;
  World none(std::move(without));
  none.put(kServices, service);
  CHECK(addresses(none, "web").empty());
  CHECK(why(none, "web") + why_not(none, "web") == "absentabsent");
  add_service(pool, "metal", "80", ", loadBalancerClass: metallb.io/metallb");
  CHECK(why_not(pool, "metal") == "absent");
}

TEST_CASE("a load balancer on the peer port gets the addresses of agents only") {
  World world;
  add_node(world, "advertised", "10.0.0.1");
  add_node(world, "labelled", "10.0.0.2", "node-role.kubernetes.io/control-plane: 'true'");
  add_node(world, "agent", "10.0.0.3");
  const std::string rest = "}, endpoints: [{addresses: [10.0.0.1]}], ports: [{port: 6443}]}";
  world.put(kEndpointSlices, ("{metadata: {namespace: default, name: kubernetes" + rest).c_str());
  add_service(world, "default-port", "2380");
  add_service(world, "other-port", "2390");
  CHECK(addresses(world, "default-port") == "10.0.0.3 ");
  CHECK(addresses(world, "other-port") == "10.0.0.1 10.0.0.2 10.0.0.3 ");
  world.put(
      kEndpointSlices,
      ("{metadata: {namespace: default, name: kubernetes, annotations: {mk.io/peer-ports: '2380,2390'}" +
       rest)
          .c_str());
  CHECK(addresses(world, "other-port") == "10.0.0.3 ");
}

TEST_CASE("a load balancer publishes the nodes' external addresses, and answers at the internal ones too") {
  World world;
  add_node(world, "a", "10.0.0.1}, {type: ExternalIP, address: 192.0.2.1");
  add_node(world, "b", "10.0.0.2}, {type: ExternalIP, address: 192.0.2.1");
  add_node(world, "c", "10.0.0.3}, {type: InternalIP, address: 'fd00::3'");
  add_service(world, "web", "80");
  const auto internal = [&world] {
    return api::internal_addresses(world.server.find(kServices, api::Key("default", "web")));
  };
  CHECK(addresses(world, "web") == "192.0.2.1 fd00::3 ");
  CHECK(internal() == std::vector<std::string>{"10.0.0.1", "10.0.0.2", "10.0.0.3"});
  add_node(world, "a", "10.0.0.1");
  add_node(world, "b", "10.0.0.2");
  CHECK(addresses(world, "web") == "10.0.0.1 10.0.0.2 10.0.0.3 fd00::3 ");
  CHECK(internal().empty());
}

TEST_CASE("Services share a pool address if their keys and nodes agree and their ports differ") {
  World world(with_pool({"10.0.1.4/30"}));
  const auto share = [&world](const std::string& name, const std::string& key, const std::string& port,
                              const std::string& more = ", loadBalancerIP: 10.0.1.6") {
    world.put(kServices, ("{metadata: {namespace: default, name: " + name +
                          ", annotations: {metallb.io/allow-shared-ip: '" + key +
                          "'}}, spec: {type: LoadBalancer, ports: [{port: " + port + "}]" + more + "}}")
                             .c_str());
  };
  share("tcp", "dns", "53");
  share("udp", "dns", "53, protocol: UDP");
  share("web", "dns", "80", "");
  for (const char* name : {"tcp", "udp", "web"}) CHECK(addresses(world, name) == "10.0.1.6 ");
  share("port", "dns", "53");
  CHECK(why_not(world, "port") == "10.0.1.6 belongs to default/tcp, which uses port TCP/53");
  share("key", "other", "81");
  CHECK(why_not(world, "key").ends_with("which has another allow-shared-ip key"));
  share("local", "dns", "82", ", loadBalancerIP: 10.0.1.6, externalTrafficPolicy: Local");
  CHECK(
      why_not(world, "local").ends_with("which has another externalTrafficPolicy, selector or lbpool label"));
  share("alone", "", "83");
  CHECK(addresses(world, "alone").empty());
  edit(world, kServices, "web", [](api::Json& json) { api::erase(json, "metadata.annotations"); });
  CHECK(addresses(world, "web") == "10.0.1.4 ");
  CHECK(addresses(world, "udp") == "10.0.1.6 ");
}

TEST_CASE("for another program's proxy, a load balancer lists the nodes' internal addresses too") {
  controller::ManagerOptions options;
  options.has_foreign_proxy = true;
  World world(options);
  world.put(kNodes,
            "{metadata: {name: a}, status: {conditions: [{type: Ready, status: 'True'}], addresses: "
            "[{type: InternalIP, address: 10.0.0.1}, {type: ExternalIP, address: 203.0.113.1}]}}");
  add_service(world, "web", "80");
  CHECK(addresses(world, "web") == "203.0.113.1 10.0.0.1 ");
  add_node(world, "a", "10.0.0.2");
  CHECK(addresses(world, "web") == "10.0.0.2 ");
}

TEST_CASE("a requested address of a node is the only one, also after it has gone") {
  World world;
  add_node(world, "a", "10.0.0.1");
  world.put(kNodes,
            "{metadata: {name: b, annotations: {mk.io/other-addresses: 10.0.0.20}}, status: {conditions: "
            "[{type: Ready, status: 'True'}], addresses: [{type: InternalIP, address: 10.0.0.2}]}}");
  add_service(world, "git", "22", ", loadBalancerIP: 10.0.0.20");
  add_service(world, "other", "22", ", loadBalancerIP: 10.0.0.99");
  add_service(world, "kubelet", "10250", ", loadBalancerIP: 10.0.0.20");
  CHECK(addresses(world, "git") == "10.0.0.20 ");
  CHECK(addresses(world, "other") == "10.0.0.1 10.0.0.2 ");
  CHECK(why(world, "kubelet") == "port TCP/10250 of node b belongs to the kubelet");
  world.server.erase(kNodes, api::Key("", "b"));
  add_node(world, "c", "10.0.0.3");
  CHECK(why(world, "git") == "no ready and eligible node has the requested address 10.0.0.20");
}
