#include <catch2/catch.hpp>

#include "node_fixture.h"

using namespace mk;
using namespace mk::proxy;
using namespace mk::proxy::fixture;
using namespace mk::testing;

TEST_CASE("cluster IP, node port, refusal, hairpin; then nothing is left", "[proxy][root]") {
  if (skipped()) return;
  Node node;
  node.service("web",
               "{type: NodePort, clusterIP: 10.43.0.7, externalIPs: [192.168.88.8], ports: [{port: 80, "
               "nodePort: 30080, protocol: TCP}]}");
  node.endpoints("web", kOne + "," + kTwo);
  node.service("empty",
               "{type: NodePort, clusterIP: 10.43.0.8, ports: [{port: 80, nodePort: 30081, protocol: TCP}]}");
  node.make();
  auto body = [&]() -> rt::Task<> {
    const auto started = co_await node.proxy->start();
    INFO((started.ok() ? "" : started.error().message()));
    REQUIRE(started.ok());
    const std::set<std::string> both{"one", "two"};
    CHECK(many([] { return call_tcp("10.43.0.7", 80); }) == both);
    CHECK(many([] { return call_tcp("192.168.77.1", 30080); }) == both);
    CHECK(many([] { return call_tcp("127.0.0.1", 30080); }) == both);
    CHECK(many([&] { return in(node.outside, [] { return call_tcp("192.168.77.1", 30080); }); }) == both);
    CHECK(many([&] { return in(node.outside, [] { return call_tcp("192.168.88.8", 80); }); }) == both);
    CHECK(many([&] { return in(node.pod1, [] { return call_tcp("10.43.0.7", 80); }); }) ==
          both);  // itself too
    CHECK(many([&] { return in(node.pod1, [] { return call_tcp("192.168.77.1", 30080); }); }) == both);
    const auto direct = in(node.pod2, [] { return call_tcp("10.43.0.7", 80); });
    CHECK((direct == "one 10.42.0.12" || first_word(direct) == "two"));  // pods are not masqueraded
    CHECK(call_tcp("10.43.0.8", 80) == "refused");
    CHECK(in(node.pod1, [] { return call_tcp("10.43.0.8", 80); }) == "refused");
    CHECK(in(node.outside, [] { return call_tcp("192.168.77.1", 30081); }) == "refused");

    node.endpoints("empty", kTwo);
    CHECK(co_await node.soon([] { return first_word(call_tcp("10.43.0.8", 80)); }, "two") == "two");
    node.endpoints("web", kOne);
    CHECK(co_await node.soon(
              [] {
                return saved().find("10.42.0.12:8080\" -m statistic") == std::string::npos ? "gone" : "there";
              },
              "gone") == "gone");
    CHECK(co_await node.soon(
              [] { return many([] { return call_tcp("10.43.0.7", 80); }).size() == 1 ? "one" : "more"; },
              "one") == "one");
    node.client.erase(kServices, api::Key("ns", "web"));
    CHECK(co_await node.soon([] { return saved().find("ns/web") == std::string::npos ? "gone" : "there"; },
                             "gone") == "gone");

    co_await node.proxy->stop();
    CHECK(first_word(call_tcp("10.43.0.8", 80)) == "two");  // rules stay
    REQUIRE((co_await node.proxy->tear_down()).ok());
    CHECK(saved().find("MK-") == std::string::npos);
    REQUIRE((co_await node.proxy->tear_down()).ok());
  };
  rt::run_until_done(node.loop, body());
}

TEST_CASE("affinity keeps a client with its endpoint and can be switched off", "[proxy][root]") {
  if (skipped()) return;
  Node node;
  const std::string ports = "clusterIP: 10.43.0.7, ports: [{port: 80, nodePort: 30080, protocol: TCP}], ";
  node.service("web", "{type: NodePort, " + ports + "sessionAffinity: ClientIP}");
  node.endpoints("web", kOne + "," + kTwo);
  node.make();
  auto body = [&]() -> rt::Task<> {
    REQUIRE((co_await node.proxy->start()).ok());
    CHECK(many([&] { return in(node.pod1, [] { return call_tcp("10.43.0.7", 80); }); }).size() == 1);
    CHECK(many([&] { return in(node.outside, [] { return call_tcp("192.168.77.1", 30080); }); }).size() == 1);
    const auto spread = [&] {
      return many([&] { return in(node.outside, [] { return call_tcp("192.168.77.1", 30080); }); }).size() ==
                     2
                 ? "both"
                 : "one";
    };
    node.service("web", "{type: NodePort, " + ports + "sessionAffinity: None}");
    CHECK(co_await node.soon(spread, "both") == "both");
    node.service("web", "{type: NodePort, " + ports + "sessionAffinity: ClientIP}");
    CHECK(co_await node.soon(spread, "one") == "one");
    co_await node.proxy->stop();
    REQUIRE((co_await node.proxy->tear_down()).ok());
    CHECK(saved().find("MK-") == std::string::npos);
  };
  rt::run_until_done(node.loop, body());
}

TEST_CASE("traffic policies, source ranges, and a local redirect", "[proxy][root]") {
  if (skipped()) return;
  Node node;
  node.service("local",
               "{type: NodePort, externalTrafficPolicy: Local, clusterIP: 10.43.0.7, ports: [{port: 80, "
               "nodePort: 30080}]}");
  node.endpoints("local", kOne + "," + kAway);
  node.service("away",
               "{type: NodePort, externalTrafficPolicy: Local, internalTrafficPolicy: Local, clusterIP: "
               "10.43.0.8, ports: [{port: 80, nodePort: 30081}]}");
  node.endpoints("away", kAway);
  node.put(kServices,
           "{apiVersion: v1, kind: Service, metadata: {namespace: ns, name: lb}, spec: {type: LoadBalancer, "
           "clusterIP: 10.43.0.9,"
           " loadBalancerSourceRanges: [10.42.0.0/16], ports: [{port: 80, nodePort: 30082}]},"
           " status: {loadBalancer: {ingress: [{ip: 192.168.77.100}]}}}");
  node.endpoints("lb", kOne);
  LocalRedirect redirect;
  redirect.cluster_ip = "10.43.0.10", redirect.port = 53, redirect.local_address = "10.42.0.1",
  redirect.local_port = 5353;
  redirect.protocol = "UDP";
  LocalRedirect tcp = redirect;
  tcp.protocol = "TCP";
  node.make({redirect, tcp});
  const Server dns(nullptr, "dns", 5353, "10.42.0.1");
  auto body = [&]() -> rt::Task<> {
    REQUIRE((co_await node.proxy->start()).ok());
    // The client's address stays, and only the local endpoint answers.
    CHECK(many([&] { return in(node.outside, [] { return call_tcp("192.168.77.1", 30080); }); }) ==
          std::set<std::string>{"one"});
    CHECK(in(node.outside, [] { return call_tcp("192.168.77.1", 30080); }) == "one 192.168.77.9");
    CHECK(many([] { return call_tcp("10.43.0.7", 80); }).size() == 2);
    CHECK(many([] { return call_tcp("192.168.77.1", 30080); }).size() == 2);
    CHECK(in(node.outside, [] { return call_tcp("192.168.77.1", 30081); }) == "timeout");
    CHECK(call_tcp("10.43.0.8", 80) == "timeout");
    CHECK(first_word(in(node.pod2, [] { return call_tcp("192.168.77.100", 80); })) == "one");
    node.outside.sh("ip route add 192.168.77.100 via 192.168.77.1");
    CHECK(in(node.outside, [] { return call_tcp("192.168.77.100", 80); }) == "timeout");

    CHECK(in(node.pod1, [] { return UdpClient().call("10.43.0.10", 53); }) == "dns 10.42.0.11");
    CHECK(in(node.pod1, [] { return call_tcp("10.43.0.10", 53); }) == "dns 10.42.0.11");
    CHECK(first_word(UdpClient().call("10.43.0.10", 53)) == "dns");
    CHECK(first_word(call_tcp("10.43.0.10", 53)) == "dns");
    co_await node.proxy->stop();
    REQUIRE((co_await node.proxy->tear_down()).ok());
  };
  rt::run_until_done(node.loop, body());
}

TEST_CASE("a UDP client follows its Service to another endpoint", "[proxy][root]") {
  if (skipped()) return;
  Node node;
  node.service("web",
               "{type: NodePort, clusterIP: 10.43.0.7, ports: [{port: 80, nodePort: 30080, protocol: UDP}]}");
  node.endpoints("web", kOne, "UDP");
  node.make();
  auto body = [&]() -> rt::Task<> {
    REQUIRE((co_await node.proxy->start()).ok());
    std::unique_ptr<UdpClient> inside, outside;
    node.pod2.run([&] { inside = std::make_unique<UdpClient>(); });
    node.outside.run([&] { outside = std::make_unique<UdpClient>(); });
    CHECK(first_word(inside->call("10.43.0.7", 80)) == "one");
    CHECK(first_word(outside->call("192.168.77.1", 30080)) == "one");
    node.endpoints("web", kTwo, "UDP");
    CHECK(co_await node.soon([&] { return first_word(inside->call("10.43.0.7", 80)); }, "two") == "two");
    CHECK(co_await node.soon([&] { return first_word(outside->call("192.168.77.1", 30080)); }, "two") ==
          "two");
    node.client.erase(kServices, api::Key("ns", "web"));
    CHECK(co_await node.soon(
              [&] { return inside->call("10.43.0.7", 80) == "two 10.42.0.12" ? "two" : "none"; }, "none") ==
          "none");
    co_await node.proxy->stop();
    REQUIRE((co_await node.proxy->tear_down()).ok());
    CHECK(saved().find("MK-") == std::string::npos);
  };
  rt::run_until_done(node.loop, body());
}

TEST_CASE("a UDP client follows its Service to another endpoint over IPv6", "[proxy][root]") {
  if (skipped()) return;
  Node node;
  node.add_ipv6();
  node.cluster = ip_ranges("fd42::/56");
  node.service("web", "{clusterIP: 'fd43::7', ports: [{port: 80, protocol: UDP}]}");
  const auto lead_to = [&node](const char* address) {
    node.put(kSlices,
             "{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {namespace: ns, name: web-6, "
             "labels: "
             "{kubernetes.io/service-name: web}}, addressType: IPv6, ports: [{name: '', port: 8080, "
             "protocol: UDP}], "
             "endpoints: [{addresses: ['" +
                 std::string(address) + "']}]}");
  };
  lead_to("fd42::11");
  node.make();
  auto body = [&]() -> rt::Task<> {
    REQUIRE((co_await node.proxy->start()).ok());
    std::unique_ptr<UdpClient> client;
    node.pod2.run([&] { client = std::make_unique<UdpClient>(); });
    // The bridge's own address is looked for on the network first.
    CHECK(co_await node.soon([&] { return client->call("fd43::7", 80); }, "one fd42::12") == "one fd42::12");
    lead_to("fd42::12");
    CHECK(co_await node.soon([&] { return first_word(client->call("fd43::7", 80)); }, "two") == "two");
    co_await node.proxy->stop();
    REQUIRE((co_await node.proxy->tear_down()).ok());
  };
  rt::run_until_done(node.loop, body());
}

TEST_CASE("rules that another program flushed come back within a minute, and survive a restart",
          "[proxy][root]") {
  if (skipped()) return;
  const auto [more_spec, flush] = GENERATE(
      table<std::string, std::string>({{"sessionAffinity: ClientIP", "iptables -w -t nat -F; iptables -w -F"},
                                       {"", "nft flush table ip mk-services"},
                                       {"", "nft flush ruleset"}}));
  rt::ManualClock minutes;
  Node node;
  node.service("web", "{clusterIP: 10.43.0.9, ports: [{port: 80}], " + more_spec + "}");
  node.service("sctp", "{clusterIP: 10.43.0.10, ports: [{port: 80, protocol: SCTP}]}");
  node.endpoints("web", kOne);
  node.make({}, &minutes);
  const std::string count_rules = "iptables-save | grep -c -- '^-A'";
  auto body = [&]() -> rt::Task<> {
    REQUIRE((co_await node.proxy->start()).ok());
    const auto before = output_of(count_rules);
    sh(flush);
    CHECK(first_word(call_tcp("10.43.0.9", 80)) != "one");
    const auto a_minute_later = [&] {
      minutes.advance(std::chrono::seconds(61));
      return first_word(call_tcp("10.43.0.9", 80));
    };
    CHECK(co_await node.soon(a_minute_later, "one") == "one");
    CHECK(co_await node.soon([&] { return output_of(count_rules); }, before) == before);
    co_await node.proxy->stop();

    sh("iptables -w -t nat -N MK-SVC-OLDCHAIN; iptables -w -t nat -N OTHERS");
    node.make();
    REQUIRE((co_await node.proxy->start()).ok());
    co_await node.proxy->stop();
    CHECK(saved().find("MK-SVC-OLDCHAIN") == std::string::npos);
    CHECK(saved().find("OTHERS") != std::string::npos);
    CHECK(output_of(count_rules) == before);  // no jump twice
    REQUIRE((co_await node.proxy->tear_down()).ok());
    CHECK(saved().find("MK-") == std::string::npos);
  };
  rt::run_until_done(node.loop, body());
}

TEST_CASE("Services of both families, and of IPv6 alone", "[proxy][root]") {
  if (skipped()) return;
  for (const char* cluster : {"10.42.0.0/16,fd42::/56", "fd42::/56"}) {
    INFO(cluster);
    Node node;
    node.add_ipv6();
    node.cluster = ip_ranges(cluster);
    const bool both = node.cluster.size() == 2;
    sh("ip link add mkdns type bridge; ip link set mkdns up; ip addr add fd43::a/128 dev mkdns nodad");
    const Server dns(nullptr, "dns", 10053, "fd43::a");
    node.service(
        "web",
        "{type: LoadBalancer, clusterIP: 10.43.0.7, clusterIPs: [10.43.0.7, 'fd43::7'], "
        "loadBalancerSourceRanges: ['fd77::/64'], ports: [{port: 80, nodePort: 30080, protocol: TCP}]}");
    node.endpoints("web", kOne);
    node.put(
        kSlices,
        "{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {namespace: ns, name: web-6, "
        "labels: "
        "{kubernetes.io/service-name: web}}, addressType: IPv6, ports: [{name: '', port: 8080, protocol: "
        "TCP}], "
        "endpoints: [{addresses: ['fd42::11'], nodeName: n1}, {addresses: ['fd42::12'], nodeName: n1}]}");
    node.service("same",
                 "{clusterIP: 'fd43::8', sessionAffinity: ClientIP, ports: [{port: 80, protocol: TCP}]}");
    node.put(kSlices,
             "{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {namespace: ns, name: same-6, "
             "labels: "
             "{kubernetes.io/service-name: same}}, addressType: IPv6, ports: [{name: '', port: 8080, "
             "protocol: TCP}], "
             "endpoints: [{addresses: ['fd42::11']}, {addresses: ['fd42::12']}]}");
    node.make({{"", "fd43::a", 53, "UDP", "fd43::a", 10053, false}});
    auto body = [&]() -> rt::Task<> {
      const auto started = co_await node.proxy->start();
      INFO((started.ok() ? "" : started.error().message()));
      REQUIRE(started.ok());
      CHECK(many([] { return call_tcp("fd43::7", 80); }) == std::set<std::string>{"one", "two"});
      CHECK(many([] { return call_tcp("fd43::8", 80); }).size() == 1);
      CHECK(many([&node] { return in(node.pod1, [] { return call_tcp("fd43::7", 80); }); }) ==
            std::set<std::string>{"one", "two"});
      CHECK(in(node.outside, [] { return call_tcp("fd77::1", 30080); }).find("fd42::1") != std::string::npos);
      if (both) CHECK(first_word(call_tcp("10.43.0.7", 80)) == "one");
      // The node's own DNS: for pods and itself, and closed to the network around.
      CHECK(in(node.pod2, [] { return UdpClient().call("fd43::a", 53); }) == "dns fd42::12");
      CHECK(first_word(UdpClient().call("fd43::a", 53)) == "dns");
      CHECK(in(node.outside, [] { return UdpClient().call("fd43::a", 10053); }) == "timeout");
      CHECK(in(node.outside, [] { return call_tcp("fd43::a", 10053); }) == "timeout");
      co_await node.proxy->stop();
      REQUIRE((co_await node.proxy->tear_down()).ok());
      CHECK(output_of("ip6tables-save").find("MK-") == std::string::npos);
    };
    rt::run_until_done(node.loop, body());
  }
}

TEST_CASE("the proxy keeps half-closed connections, and drops no INVALID packets on a liberal host",
          "[proxy][root]") {
  if (skipped()) return;
  Node node;
  node.add_ipv6();
  node.cluster = ip_ranges("10.42.0.0/16,fd42::/56");
  const std::string folder = "/proc/sys/net/netfilter/";
  sh("echo 1 > " + folder + "nf_conntrack_tcp_be_liberal");
  node.make();
  auto body = [&]() -> rt::Task<> {
    CHECK((co_await node.proxy->start()).ok());
    CHECK(output_of("cat " + folder + "nf_conntrack_tcp_timeout_close_wait").starts_with("3600"));
    CHECK(saved().find("INVALID") == std::string::npos);
    CHECK(output_of("ip6tables-save").find("-A MK-SERVICES ! -d ::1/128") != std::string::npos);
    co_await node.proxy->stop();
  };
  rt::run_until_done(node.loop, body());
}

TEST_CASE("the proxy follows zone hints once its node has a zone", "[proxy][root]") {
  if (skipped()) return;
  Node node;
  node.service("web", "{clusterIP: 10.43.0.7, ports: [{port: 80, protocol: TCP}]}");
  node.endpoints("web",
                 "{addresses: [10.42.0.11], hints: {forZones: [{name: east}]}},"
                 "{addresses: [10.42.0.12], hints: {forZones: [{name: west}]}}");
  node.make();
  const auto has_west = [] {
    return std::string(mapped().find("10.42.0.12 . 8080") == std::string::npos ? "no" : "yes");
  };
  auto body = [&]() -> rt::Task<> {
    CHECK((co_await node.proxy->start()).ok());
    CHECK(has_west() == "yes");
    node.put({"", "v1", "nodes"}, "{metadata: {name: n1, labels: {topology.kubernetes.io/zone: east}}}");
    const std::string after = co_await node.soon(has_west, "no");
    CHECK(after == "no");
    CHECK(mapped().find("10.42.0.11 . 8080") != std::string::npos);
    co_await node.proxy->stop();
  };
  rt::run_until_done(node.loop, body());
}
