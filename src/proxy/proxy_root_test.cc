#include <unistd.h>

#include <atomic>
#include <catch2/catch.hpp>
#include <cstdio>
#include <future>
#include <set>

#include "mk/client/fake_client.h"
#include "mk/proxy/proxy.h"
#include "network/namespaces.h"
#include "rule_book.h"

using namespace mk;
using namespace mk::proxy;
using namespace mk::testing;

// Real rules and real packets: a node at 192.168.77.1 with pods 10.42.0.11 and .12 on a bridge, another
// machine at 192.168.77.9.
namespace {

const api::Gvr kServices{"", "v1", "services"};
const api::Gvr kSlices{"discovery.k8s.io", "v1", "endpointslices"};

bool skipped() {
  if (geteuid() == 0 && can_make_namespaces()) return false;
  std::fprintf(stderr, "\n*** SKIPPED: proxy [root] test: needs root to make network namespaces ***\n\n");
  return true;
}

struct Node {
  NodeScope scope;
  Namespace pod1, pod2, outside;
  rt::Loop loop;
  std::unique_ptr<rt::Clock> clock = rt::make_real_clock();
  std::unique_ptr<rt::Random> random = rt::make_random(1);
  rt::BlockingPool pool{2};
  client::FakeClient client{*clock};
  std::unique_ptr<Proxy> proxy;
  std::vector<IpRange> cluster = ip_ranges("10.42.0.0/16");
  Server one{&pod1, "one", 8080}, two{&pod2, "two", 8080};

  Node() {
    sh("ip link set lo up; ip link add cbr0 type bridge; ip addr add 10.42.0.1/24 dev cbr0; ip link set cbr0 "
       "up;"
       "echo 1 > /proc/sys/net/ipv4/ip_forward; echo 0 > /proc/sys/net/ipv4/conf/all/send_redirects;"
       "echo 0 > /proc/sys/net/ipv4/conf/cbr0/send_redirects");
    connect(pod1, "pod1", "master cbr0", "10.42.0.11/24", "10.42.0.1");
    connect(pod2, "pod2", "master cbr0", "10.42.0.12/24", "10.42.0.1");
    connect(outside, "out", "", "192.168.77.9/24", "192.168.77.1");
    sh("ip addr add 192.168.77.1/24 dev out; ip route add default via 192.168.77.9; bridge link set dev pod1 "
       "hairpin on;"
       "bridge link set dev pod2 hairpin on");
  }

  void connect(const Namespace& peer, const std::string& device, const std::string& master,
               const std::string& address, const std::string& gateway) {
    sh("ip link add " + device + " type veth peer name eth0 netns " + peer.path() + "; ip link set " +
       device + " up " + master);
    peer.sh("ip link set lo up; ip link set eth0 up; ip addr add " + address +
            " dev eth0; ip route add default via " + gateway);
  }

  // Pods at fd42::11 and ::12, the node at fd77::1, the other machine at fd77::9.
  void add_ipv6() {
    sh("echo 1 > /proc/sys/net/ipv6/conf/all/forwarding; ip addr add fd42::1/64 dev cbr0 nodad;"
       "ip addr add fd77::1/64 dev out nodad; ip route add default via fd77::9");
    pod1.sh("ip addr add fd42::11/64 dev eth0 nodad; ip route add default via fd42::1");
    pod2.sh("ip addr add fd42::12/64 dev eth0 nodad; ip route add default via fd42::1");
    outside.sh("ip addr add fd77::9/64 dev eth0 nodad; ip route add default via fd77::1");
  }

  void make(std::vector<LocalRedirect> redirects = {}, rt::Clock* other_clock = nullptr) {
    ProxyOptions options;
    options.node_name = "n1";
    options.cluster_cidr = cluster;
    options.local_redirects = std::move(redirects);
    proxy = make_proxy(loop, other_clock ? *other_clock : *clock, *random, pool, client, options);
  }

  void put(const api::Gvr& resource, const std::string& yaml) {
    client.put(resource, api::parse_yaml(yaml).value());
  }
  void service(const std::string& name, const std::string& spec) {
    put(kServices,
        "{apiVersion: v1, kind: Service, metadata: {namespace: ns, name: " + name + "}, spec: " + spec + "}");
  }
  void endpoints(const std::string& name, const std::string& list, const std::string& protocol = "TCP") {
    put(kSlices, "{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {namespace: ns, name: " +
                     name + "-1, labels: {kubernetes.io/service-name: " + name +
                     "}}, addressType: IPv4, ports: [{name: '', port: 8080,"
                     " protocol: " +
                     protocol + "}], endpoints: [" + list + "]}");
  }

  // Until `work` gives what is expected; the last answer.
  rt::Task<std::string> soon(std::function<std::string()> work, std::string expected) {
    std::string got;
    for (int i = 0; i < 1200; ++i) {
      got = work();
      if (got == expected) break;
      co_await clock->sleep_for(std::chrono::milliseconds(25));
    }
    co_return got;
  }
};

const std::string kOne = "{addresses: [10.42.0.11], nodeName: n1}",
                  kTwo = "{addresses: [10.42.0.12], nodeName: n1}",
                  kAway = "{addresses: [10.42.0.12], nodeName: n2}";

std::string first_word(const std::string& text) {
  return text.substr(0, text.find(' '));
}

std::set<std::string> many(const std::function<std::string()>& call) {
  std::set<std::string> answers;
  for (int i = 0; i < 24; ++i) answers.insert(first_word(call()));
  return answers;
}

std::string mapped() {
  return output_of("nft list table ip mk-services");
}

std::string saved() {
  return output_of("iptables-save");
}

}  // namespace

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

TEST_CASE("maps balance, masquerade and refuse in both families", "[proxy][root]") {
  if (skipped()) return;
  const bool v6 = GENERATE(false, true);
  const std::string pods = v6 ? "fd42::" : "10.42.0.", ip = v6 ? "fd43::7" : "10.43.0.7";
  Node node;
  node.add_ipv6();
  node.cluster = ip_ranges("10.42.0.0/16,fd42::/56");
  const auto set_pods = [&](const std::string& name, int count) {
    std::string list;
    for (int i = 0; i < count; ++i) list += "{addresses: ['" + pods + std::to_string(11 + i) + "']},";
    node.put(kSlices, "{metadata: {namespace: ns, name: " + name +
                          ", labels: {kubernetes.io/service-name: " + name + "}}, addressType: IPv" +
                          (v6 ? "6" : "4") + ", ports: [{port: 8080}], endpoints: [" + list + "]}");
  };
  node.service("web", "{clusterIP: '" + ip + "', ports: [{port: 80}]}");
  node.service("large", "{clusterIP: '" + ip + "0', ports: [{port: 80}]}");
  set_pods("web", 1);
  node.make();
  const auto call = [&] { return call_tcp(ip, 80); };
  const auto from_outside = [&] { return in(node.outside, call); };
  auto body = [&]() -> rt::Task<> {
    REQUIRE((co_await node.proxy->start()).ok());
    CHECK(output_of("iptables-save; ip6tables-save").find("ns/web") == std::string::npos);
    const std::string masqueraded = "one " + pods + "1";
    CHECK(co_await node.soon(from_outside, masqueraded) == masqueraded);
    CHECK(in(node.pod1, call) == masqueraded);
    CHECK(in(node.pod2, call) == "one " + pods + "12");
    set_pods("large", 200);
    set_pods("web", 2);
    CHECK(co_await node.soon([&] { return first_word(call()); }, "two") == "two");
    CHECK(many(call) == std::set<std::string>{"one", "two"});
    // Administrators save the whole ruleset, and their firewall loads it at boot.
    CHECK(output_of(std::string("nft list table ip") + (v6 ? "6" : "") +
                    " mk-services | unshare -n nft -f - 2>&1 | head") == "");
    set_pods("web", 0);
    CHECK(co_await node.soon([&] { return in(node.pod1, call); }, "refused") == "refused");
    CHECK(call() == "refused");
    CHECK(from_outside() == "refused");
    co_await node.proxy->stop();
    REQUIRE((co_await node.proxy->tear_down()).ok());
    CHECK(output_of("nft list tables").find("mk-") == std::string::npos);
  };
  rt::run_until_done(node.loop, body());
}

TEST_CASE("no connection fails while a Service moves between iptables and the maps", "[proxy][root]") {
  if (skipped()) return;
  Node node;
  // Masquerading reuses source ports at this rate, and a socket in TIME_WAIT can reject such a SYN.
  node.pod1.sh("echo 0 > /proc/sys/net/ipv4/tcp_max_tw_buckets");
  // Earlier releases have these rules for every Service.
  ServicePort port;
  port.name = "ns/web", port.protocol = "tcp", port.cluster_ip = "10.43.0.7", port.port = 80;
  port.endpoints = {{"10.42.0.11", 8080, true}};
  RuleBook earlier{Facts()};
  earlier.set(port.name, make_rules({port}, earlier.facts()));
  sh("echo '" + earlier.everything({}) + "' | iptables-restore");
  node.service("web", "{clusterIP: 10.43.0.7, ports: [{port: 80}]}");
  node.endpoints("web", kOne);
  std::atomic<bool> done = false;
  auto answers = std::async(std::launch::async, [&done] {
    std::set<std::string> all;
    for (int i = 0; i < 10000 && (i == 0 || !done); ++i) all.insert(first_word(call_tcp("10.43.0.7", 80)));
    return all;
  });
  const auto where = [] {
    return std::string(saved().find("ns/web") == std::string::npos ? "" : "iptables") +
           (mapped().find("10.43.0.7") == std::string::npos ? "" : "maps");
  };
  auto body = [&]() -> rt::Task<> {
    for (int start = 0; start < 2; ++start) {
      node.make();
      CHECK((co_await node.proxy->start()).ok());
      CHECK(where() == "maps");
      node.service("web", "{clusterIP: 10.43.0.7, ports: [{port: 80, nodePort: 30080}]}");
      CHECK(co_await node.soon(where, "iptables") == "iptables");
      node.service("web", "{clusterIP: 10.43.0.7, ports: [{port: 80}]}");
      CHECK(co_await node.soon(where, "maps") == "maps");
      co_await node.proxy->stop();
    }
  };
  rt::run_until_done(node.loop, body());
  done = true;
  CHECK(answers.get() == std::set<std::string>{"one"});
}

TEST_CASE("every new flow is translated while a restart replaces the maps", "[proxy][root]") {
  if (skipped()) return;
  Node node;
  node.service("web", "{clusterIP: 10.43.0.7, ports: [{port: 80, protocol: UDP}]}");
  node.endpoints("web", kOne, "UDP");
  auto restart = [&]() -> rt::Task<> {
    node.make();
    CHECK((co_await node.proxy->start()).ok());
    co_await node.proxy->stop();
  };
  rt::run_until_done(node.loop, restart());
  sh("nft 'add table ip test; add chain ip test out { type filter hook output priority -50; policy drop; };"
     "add rule ip test out udp dport 80 counter; add rule ip test out udp dport 8080 counter'");
  std::atomic<bool> done = false;
  auto sender = std::async(std::launch::async, [&done] { flood_udp("10.43.0.7", 80, done); });
  for (int i = 0; i < 40; ++i) rt::run_until_done(node.loop, restart());
  done = true;
  sender.get();
  const std::string counters = output_of("nft list table ip test");
  CHECK_THAT(counters, Catch::Contains("dport 80 counter packets 0 "));
  CHECK_THAT(counters, !Catch::Contains("dport 8080 counter packets 0 "));
}

TEST_CASE("the standby table of an interrupted restart is removed", "[proxy][root]") {
  if (skipped()) return;
  Node node;
  auto body = [&]() -> rt::Task<> {
    for (int start = 0; start < 2; ++start) {  // without and with the main table
      sh("nft add table ip mk-services-standby");
      node.make();
      CHECK((co_await node.proxy->start()).ok());
      CHECK(output_of("nft list tables | grep mk-") == "table ip mk-services\n");
      co_await node.proxy->stop();
    }
    sh("nft add table ip mk-services-standby");
    CHECK((co_await node.proxy->tear_down()).ok());
    CHECK(output_of("nft list tables | grep mk-") == "");
  };
  rt::run_until_done(node.loop, body());
}

TEST_CASE("iptables serves all ports where the kernel refuses the maps", "[proxy][root]") {
  if (skipped()) return;
  Node node;
  // Only its owner may change such a table.
  const std::unique_ptr<FILE, int (*)(FILE*)> owner(
      popen("(echo 'add table ip mk-services { flags owner; }'; cat) | nft -i > /dev/null", "we"), pclose);
  node.service("web", "{clusterIP: 10.43.0.7, ports: [{port: 80}]}");
  node.endpoints("web", kOne);
  node.make();
  auto body = [&]() -> rt::Task<> {
    REQUIRE(co_await node.soon([] { return first_word(output_of("nft list tables")); }, "table") == "table");
    CHECK((co_await node.proxy->start()).ok());
    CHECK(saved().find("ns/web") != std::string::npos);
    CHECK(output_of("nft list tables | grep standby") == "");
    node.endpoints("web", kTwo);
    CHECK(co_await node.soon([] { return first_word(call_tcp("10.43.0.7", 80)); }, "two") == "two");
    co_await node.proxy->stop();
  };
  rt::run_until_done(node.loop, body());
}
