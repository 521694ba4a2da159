#include <atomic>
#include <catch2/catch.hpp>
#include <cstdio>
#include <future>

#include "node_fixture.h"
#include "rule_book.h"

using namespace mk;
using namespace mk::proxy;
using namespace mk::proxy::fixture;
using namespace mk::testing;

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
  const bool is_routed = GENERATE(false, true);
  if (is_routed) node.routed = ip_ranges("192.168.77.0/24,fd77::/64");
  node.make();
  const auto call = [&] { return call_tcp(ip, 80); };
  const auto from_outside = [&] { return in(node.outside, call); };
  auto body = [&]() -> rt::Task<> {
    REQUIRE((co_await node.proxy->start()).ok());
    CHECK(output_of("iptables-save; ip6tables-save").find("ns/web") == std::string::npos);
    const std::string masqueraded = "one " + pods + "1";
    CHECK(co_await node.soon([&] { return in(node.pod1, call); }, masqueraded) == masqueraded);
    CHECK((from_outside() == masqueraded) == is_routed);
    CHECK(in(node.pod2, call) == "one " + pods + "12");
    set_pods("large", 200);
    set_pods("web", 2);
    CHECK(co_await node.soon([&] { return first_word(call()); }, "two") == "two");
    CHECK(many(call) == std::set<std::string>{"one", "two"});
    // Administrators save the whole ruleset, and their firewall loads it at boot.
    CHECK(output_of(std::string("nft list table ip") + (v6 ? "6" : "") +
                    " mk-services | unshare -n nft -f - 2>&1 | head")
              .empty());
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
  sh("iptables -t nat -A OUTPUT -m comment --comment 'mk services' -j MK-SERVICES");
  sh("iptables -t nat -A POSTROUTING -m comment --comment 'mk services' -j MK-POSTROUTING-PROXY");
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
    CHECK(output_of("nft list tables | grep mk-").empty());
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
    CHECK(output_of("nft list tables | grep standby").empty());
    node.endpoints("web", kTwo);
    CHECK(co_await node.soon([] { return first_word(call_tcp("10.43.0.7", 80)); }, "two") == "two");
    co_await node.proxy->stop();
  };
  rt::run_until_done(node.loop, body());
}
