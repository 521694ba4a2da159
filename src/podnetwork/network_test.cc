#include "host_ports.h"
#include "ipam.h"
#include "test_network.h"

using namespace mk;
using namespace mk::podnetwork;
using namespace mk::podnetwork::testing;
using namespace std::chrono_literals;

TEST_CASE("addresses go round and survive a restart") {
  TempDir dir;
  const auto network = ip_ranges("10.42.7.0/29,fd42::/64");
  Ipam ipam(dir.path() + "/ipam.json");
  REQUIRE(ipam.load(network, "boot").ok());
  const auto taken = [](Ipam& from, const char* owner) { return from.acquire(owner)->front().str(); };
  CHECK(taken(ipam, "a") == "10.42.7.2");
  CHECK(ipam.acquire("a")->back().str() == "fd42::2");
  CHECK(taken(ipam, "b") == "10.42.7.3");
  CHECK(taken(ipam, "a") == "10.42.7.2");
  CHECK(ipam.release("a").ok());
  CHECK(taken(ipam, "c") == "10.42.7.4");  // not the one just freed
  Ipam again(dir.path() + "/ipam.json");
  REQUIRE(again.load(ip_ranges("10.42.7.0/29"), "boot").ok());
  CHECK(taken(again, "b") == "10.42.7.3");
  CHECK(taken(again, "d") == "10.42.7.5");
  CHECK(taken(again, "e") == "10.42.7.6");
  CHECK(taken(again, "f") == "10.42.7.2");
  CHECK(again.acquire("g").error().is(Reason::kServiceUnavailable));
  Ipam rebooted(dir.path() + "/ipam.json");
  REQUIRE(rebooted.load(network, "boot2").ok());
  CHECK(taken(rebooted, "x") == "10.42.7.3");
  CHECK_FALSE(ipam.load(ip_ranges("10.0.0.0/30"), "b").ok());
}

TEST_CASE("a reserved address goes to the sandbox that prefers it") {
  TempDir dir;
  Ipam ipam(dir.path() + "/ipam.json");
  REQUIRE(ipam.load(ip_ranges("10.42.7.0/29"), "boot").ok());
  ipam.reserve({"10.42.7.2", "10.42.7.3", "192.0.2.1"});
  CHECK(ipam.acquire("new")->front().str() == "10.42.7.4");
  CHECK(ipam.acquire("old", "10.42.7.2")->front().str() == "10.42.7.2");
  CHECK(ipam.acquire("taken", "10.42.7.2")->front().str() == "10.42.7.5");
  CHECK(ipam.acquire("bridge", "10.42.7.1")->front().str() == "10.42.7.6");
  CHECK(ipam.acquire("last")->front().str() == "10.42.7.3");
}

TEST_CASE("host ports lead to pods, by address where one is given") {
  const std::vector<HostPort> ports = {
      {{"tcp", "", 8080, 80}, "10.42.0.7"},   {{"udp", "192.0.2.1", 53, 5353}, "10.42.0.8"},
      {{"tcp", "$(x)", 1, 1}, "10.42.0.9"},   {{"icmp", "", 1, 1}, "10.42.0.9"},
      {{"tcp", "", 0, 1}, "10.42.0.9"},       {{"tcp", "", 8080, 80}, "fd42::7"},
      {{"tcp", "0.0.0.0", 81, 80}, "fd42::8"}};
  const std::string rules = host_port_rules(IpFamily::kV4, ports);
  CHECK(rules.find("-A MK-HOSTPORTS -p tcp -m tcp --dport 8080 -j DNAT --to-destination 10.42.0.7:80\n") !=
        std::string::npos);
  CHECK(rules.find("-A MK-HOSTPORTS -d 192.0.2.1/32 -p udp -m udp --dport 53 -j DNAT --to-destination "
                   "10.42.0.8:5353\n") != std::string::npos);
  CHECK(rules.find("-s 127.0.0.0/8 -d 10.42.0.7/32 -p tcp -m tcp --dport 80 -j MASQUERADE\n") !=
        std::string::npos);
  CHECK(rules.find("10.42.0.9") == std::string::npos);
  CHECK(rules.find("fd42") == std::string::npos);
  const std::string six = host_port_rules(IpFamily::kV6, ports);
  CHECK(six.find("-A MK-HOSTPORTS -p tcp -m tcp --dport 8080 -j DNAT --to-destination [fd42::7]:80\n") !=
        std::string::npos);
  CHECK(six.find("-s fd42::7/128 -d fd42::7/128 -p tcp -m tcp --dport 80 -j MASQUERADE\n") !=
        std::string::npos);
  CHECK(six.find("fd42::8") == std::string::npos);
  CHECK(six.find("10.42") == std::string::npos);
}

TEST_CASE("UDP flows are forgotten that go to a pod without the port, or still to nobody") {
  const std::vector<HostPort> none,
      old{{{"udp", "", 53, 5353}, "10.42.0.8"}, {{"tcp", "", 80, 80}, "10.42.0.8"}},
      now{{{"udp", "", 53, 5353}, "10.42.0.9"}};
  const auto stale = [](const char* to, int port, const char* from, const auto& before, const auto& after) {
    netlink::Flow flow;
    flow.to_ip = to;
    flow.to_port = port;
    flow.from_ip = from;
    return is_stale(flow, before, after, {*IpAddress::parse("192.0.2.1")});
  };
  CHECK(stale("192.0.2.1", 53, "10.42.0.8", old, none));       // the pod is gone
  CHECK(stale("192.0.2.1", 53, "10.42.0.8", old, now));        // another one has the port
  CHECK_FALSE(stale("192.0.2.1", 53, "10.42.0.9", old, now));  // as it should be
  CHECK(stale("192.0.2.1", 53, "192.0.2.1", none, now));       // nobody had it
  CHECK(stale("192.0.2.1", 53, "10.42.0.8", none, now));       // mk was restarted in between
  CHECK_FALSE(stale("192.0.2.1", 54, "192.0.2.1", none, now));
  CHECK_FALSE(stale("8.8.8.8", 53, "8.8.8.8", none, now));  // a pod asks the world
  CHECK_FALSE(stale("192.0.2.1", 80, "10.42.0.8", old, now));
}

TEST_CASE("pods reach each other, on one node and over the VXLAN", "[root]") {
  if (skip_without_network()) return;
  const Namespace one, two;
  connect(one, two);
  NetNode first(one, "10.42.1.0/24", "192.168.77.1"), second(two, "10.42.2.0/24", "192.168.77.2");
  const PeerNode first_peer = peer("one", "192.168.77.1", "10.42.1.0/24", first.network.vtep_mac());
  const PeerNode second_peer = peer("two", "192.168.77.2", "10.42.2.0/24", second.network.vtep_mac());
  one.enter();
  REQUIRE(run(first.loop, first.network.set_peers({second_peer, peer("gone", "192.168.77.3", "10.42.3.0/24",
                                                                     "0a:00:00:00:00:01")}))
              .ok());
  REQUIRE(run(first.loop, first.network.set_peers({second_peer})).ok());
  auto again = config_of("10.42.1.0/24", "192.168.77.1");
  again.peers = {second_peer};
  REQUIRE(run(first.loop, first.network.configure(again)).ok());
  const auto routes = rt::run_process_blocking(rt::Command({"ip", "route"}));
  CHECK(routes->out.find("10.42.2.0/24") != std::string::npos);
  CHECK(routes->out.find("10.42.3.0/24") == std::string::npos);
  CHECK(routes->out.find("10.43.0.0/16 dev vethmk-node") != std::string::npos);
  two.enter();
  REQUIRE(run(second.loop, second.network.set_peers({first_peer})).ok());

  const auto near = first.serve("near"), far = second.serve("far");
  CHECK(near == "10.42.1.2");
  CHECK(first.fetch(near) == "stdout F near\n");
  CHECK(first.fetch(far) == "stdout F far\n");
  one.enter();
  CHECK(run(first.loop, first.network.tear_down()).ok());
  const auto links = rt::run_process_blocking(rt::Command({"ip", "link"}));
  CHECK(links->out.find("vethmk") == std::string::npos);
  CHECK(links->out.find("mkvx") == std::string::npos);
  const auto rules = rt::run_process_blocking(rt::Command({"iptables-save"}));
  CHECK(rules->out.find("MK-") == std::string::npos);
  one.leave();
}

TEST_CASE("a sandbox whose stop was interrupted is not adopted without its network", "[root]") {
  if (skip_without_network()) return;
  const Namespace one, two;
  connect(one, two);
  NetNode net(one, "10.42.1.0/24", "192.168.77.1");
  TestNode& node = *net.node;
  const auto intact = node.sandbox({}), detached = node.sandbox({}), recorded = node.sandbox({});
  REQUIRE(run(net.loop, net.network.detach(detached.id)).ok());
  const auto record = node.dir + "/run/pods/" + recorded.id + "/sandbox.json";
  auto json = *api::parse_json(*read_file(record), own_data());
  api::set(json, "networked", false);
  REQUIRE(write_file(record, api::to_json(json)).ok());
  node.make_runtime();
  CHECK(run(node.loop, node.runtime->pod(intact.pod_uid))->sandbox.ready);
  CHECK_FALSE(run(node.loop, node.runtime->pod(detached.pod_uid))->sandbox.ready);
  CHECK_FALSE(run(node.loop, node.runtime->pod(recorded.pod_uid))->sandbox.ready);
}

TEST_CASE("nodes on one network are sent to without VXLAN where that is wanted", "[root]") {
  if (skip_without_network()) return;
  const Namespace one, two;
  connect(one, two);
  NetNode first(one, "10.42.1.0/24", "192.168.77.1"), second(two, "10.42.2.0/24", "192.168.77.2");
  const PeerNode first_peer = peer("one", "192.168.77.1", "10.42.1.0/24", first.network.vtep_mac(), true);
  const PeerNode second_peer = peer("two", "192.168.77.2", "10.42.2.0/24", second.network.vtep_mac(), true);
  const PeerNode far_peer = peer("far", "172.16.0.9", "10.42.3.0/24", "0a:00:00:00:00:01", true);
  const auto use = [](NetNode& node, const char* pods, const char* address, std::vector<PeerNode> peers,
                      bool direct) {
    node.space.enter();
    auto config = config_of(pods, address);
    config.direct = direct;
    REQUIRE(run(node.loop, node.network.configure(config)).ok());
    REQUIRE(run(node.loop, node.network.set_peers(peers)).ok());
    return rt::run_process_blocking(rt::Command({"ip", "route"}))->out;
  };
  use(second, "10.42.2.0/24", "192.168.77.2", {first_peer}, true);
  const auto routes = use(first, "10.42.1.0/24", "192.168.77.1", {second_peer, far_peer}, true);
  CHECK(routes.find("10.42.2.0/24 via 192.168.77.2 dev wan0") != std::string::npos);
  CHECK(routes.find("10.42.3.0/24 via 10.42.3.0 dev mkvx.1") != std::string::npos);
  const std::string far = second.serve("far");
  CHECK(first.fetch(far) == "stdout F far\n");
  shell("ip address add 192.168.77.9/24 dev wan0; busybox ping -c 1 -W 20 -I 192.168.77.9 " + far);
  const auto before = use(first, "10.42.1.0/24", "192.168.77.1", {second_peer}, false);
  CHECK(before.find("wan0 proto") == before.rfind("wan0 proto"));  // the one to the network itself
  CHECK(before.find("10.42.2.0/24 via 10.42.2.0 dev mkvx.1") != std::string::npos);
  use(first, "10.42.1.0/24", "192.168.77.1", {second_peer}, true);
  CHECK(run(first.loop, first.network.tear_down()).ok());
  CHECK(rt::run_process_blocking(rt::Command({"ip", "route"}))->out.find("10.42.") == std::string::npos);
  one.leave();
}

TEST_CASE("pods reach each other by IPv6, with IPv4 beside it or alone", "[root]") {
  if (skip_without_network()) return;
  struct Case {
    const char *pods[2], *nodes[2];
    bool direct;
  };
  for (const Case& each : {Case{{"10.42.1.0/24,fd42:0:0:1::/64", "10.42.2.0/24,fd42:0:0:2::/64"},
                                {"192.168.77.1,fd77::1", "192.168.77.2,fd77::2"},
                                false},
                           Case{{"fd42:0:0:1::/64", "fd42:0:0:2::/64"}, {"fd77::1", "fd77::2"}, false},
                           Case{{"fd42:0:0:1::/64", "fd42:0:0:2::/64"}, {"fd77::1", "fd77::2"}, true}}) {
    INFO(each.pods[0] << " direct " << each.direct);
    const Namespace one, two;
    connect(one, two);
    NetNode first(one, each.pods[0], each.nodes[0]), second(two, each.pods[1], each.nodes[1]);
    const auto introduce = [&each](NetNode& node, int own, NetNode& other) {
      node.space.enter();
      auto config = config_of(each.pods[own], each.nodes[own]);
      config.direct = each.direct;
      REQUIRE(run(node.loop, node.network.configure(config)).ok());
      const int far = 1 - own;
      REQUIRE(run(node.loop, node.network.set_peers({peer("other", each.nodes[far], each.pods[far],
                                                          other.network.vtep_mac(), each.direct)}))
                  .ok());
    };
    introduce(first, 0, second);
    introduce(second, 1, first);
    one.enter();
    const auto routes = rt::run_process_blocking(rt::Command({"ip", "-6", "route"}));
    CHECK(routes->out.find(each.direct ? "fd42:0:0:2::/64 via fd77::2 dev wan0"
                                       : "fd42:0:0:2::/64 via fd42:0:0:2:: dev mkvx.1") != std::string::npos);
    const auto near = first.serve("near"), far = second.serve("far");
    CHECK(near == "fd42:0:0:1::2");
    CHECK(first.fetch(near) == "stdout F near\n");
    CHECK(first.fetch(far) == "stdout F far\n");
    one.enter();
    CHECK(run(first.loop, first.network.tear_down()).ok());
    CHECK(rt::run_process_blocking(rt::Command({"ip", "-6", "route"}))->out.find("fd42:") ==
          std::string::npos);
    CHECK(rt::run_process_blocking(rt::Command({"ip6tables-save"}))->out.find("MK-") == std::string::npos);
    one.leave();
  }
}

TEST_CASE("a pod of an earlier release stays on the bridge, which goes with it", "[root]") {
  if (skip_without_network()) return;
  const Namespace one, two;
  connect(one, two);
  NetNode node(one, "10.42.1.0/24", "192.168.77.1");
  const std::string address = node.serve("old");
  const std::string link = shell("ip -o link | grep -o 'vethmk[0-9a-f]\\+' | tr -d '\\n'");
  shell("ip link add mk0 up type bridge; ip address add 10.42.1.1/24 dev mk0; ip route flush dev " + link +
        "; ip address flush dev " + link + "; ip link set " + link + " address 02:00:00:00:00:07 master mk0");
  REQUIRE(run(node.loop, node.network.mend(RepairScope::kAll)).ok());
  CHECK_THAT(shell("ip -o link show " + link), Catch::Contains("master mk0"));
  CHECK(node.fetch(address) == "stdout F old\n");

  shell("ip link set " + link + " nomaster");
  for (int i = 0; i < 2; ++i) REQUIRE(run(node.loop, node.network.mend(RepairScope::kAll)).ok());
  CHECK_THAT(shell("ip link; iptables-save"), !Catch::Contains(" mk0"));
  CHECK_THAT(shell("ip route get " + address), Catch::Contains("dev " + link));
  one.leave();
}

TEST_CASE("a node opens the tunnel's port only while it has peers, and pods cannot route for the node",
          "[root]") {
  if (skip_without_network()) return;
  const Namespace one, two;
  connect(one, two);
  NetNode node(one, "10.42.1.0/24", "192.168.77.1");
  node.serve("near");
  CHECK(shell("cat /proc/sys/net/ipv6/conf/vethmk[0-9a-f]*/disable_ipv6") == "1\n");
  for (const bool has_peer : {false, true, false}) {
    std::vector<PeerNode> peers;
    if (has_peer) peers.push_back(peer("two", "192.168.77.2", "10.42.2.0/24", "0a:00:00:00:00:01"));
    REQUIRE(run(node.loop, node.network.set_peers(peers)).ok());
    REQUIRE(run(node.loop, node.network.mend(RepairScope::kAll)).ok());
    CHECK(shell("ss -Huln sport = 8472").empty() != has_peer);
  }
  one.leave();
}

TEST_CASE("the node stops limiting forwarding when another program turns it on", "[root]") {
  if (skip_without_network()) return;
  const Namespace one, two;
  connect(one, two);
  one.enter();
  shell("sysctl -qw net.ipv4.ip_forward=0");
  NetNode node(one, "10.42.1.0/24", "192.168.77.1");
  for (const char* value : {"1", "0"}) {
    shell(std::string("sysctl -qw net.ipv4.ip_forward=") + value);
    REQUIRE(run(node.loop, node.network.mend(RepairScope::kAll)).ok());
    const bool is_own = value == std::string("0");
    CHECK(shell("sysctl -n net.ipv4.ip_forward") == (is_own ? "2\n" : "1\n"));
    CHECK((shell("iptables -t mangle -S MK-ROUTER").find("DROP") != std::string::npos) == is_own);
  }
  one.leave();
}

TEST_CASE("an existing VXLAN follows the MTU of the node's network card", "[root]") {
  if (skip_without_network()) return;
  const Namespace one, two;
  connect(one, two);
  NetNode node(one, "10.42.1.0/24", "192.168.77.1");
  one.enter();
  for (const int mtu : {1400, 1500}) {
    REQUIRE(rt::run_process_blocking(rt::Command({"ip", "link", "set", "wan0", "mtu", std::to_string(mtu)}))
                .ok());
    REQUIRE(run(node.loop, node.network.configure(config_of("10.42.1.0/24", "192.168.77.1"))).ok());
    CHECK(Netlink::open()->link("mkvx.1")->mtu == mtu - 50);
  }
  CHECK(run(node.loop, node.network.tear_down()).ok());
  one.leave();
}

TEST_CASE("what others remove of the pod network is made again", "[root]") {
  if (skip_without_network()) return;
  const Namespace space;
  space.enter();
  shell("ip link add wan0 up type bridge; ip address add 192.168.78.1/24 dev wan0");
  NetNode node(space, "10.42.1.0/24", "192.168.78.1");
  space.enter();
  REQUIRE(run(node.loop,
              node.network.set_peers({peer("two", "192.168.78.2", "10.42.2.0/24", "0a:00:00:00:00:01")}))
              .ok());
  REQUIRE(run(node.loop, node.network.set_host_ports({{{"tcp", "", 8080, 80}, "10.42.1.2"}})).ok());
  const auto state = [] {
    const auto output = [](std::vector<std::string> words) {
      return rt::run_process_blocking(rt::Command(std::move(words)))->out;
    };
    return output({"sh", "-c", "iptables-save | grep ^-A"}) + output({"ip", "-o", "route"}) +
           output({"ip", "neigh", "show", "dev", "mkvx.1"});
  };
  const std::string address = node.serve("near");
  const std::string before = state();
  for (const char* damage : {"iptables -F; iptables -t nat -F; iptables -X; iptables -t nat -X",
                             "iptables -F MK-FORWARD", "iptables -t nat -D PREROUTING -j MK-HOSTPORTS",
                             "ip link del mkvx.1", "ip route del 10.42.2.0/24", "ip route del 10.42.1.0/24",
                             "ip route del 10.42.1.2", "iptables -t mangle -F", "ip link del vethmk-node"}) {
    INFO(damage);
    space.enter();
    const auto done = rt::run_process_blocking(rt::Command({"sh", "-c", damage}));
    REQUIRE(done->err.empty());
    CHECK(state() != before);
    REQUIRE(run(node.loop, node.network.mend(RepairScope::kAll)).ok());
    const std::string after = state();
    for (const char* part :
         {"MK-HOSTPORTS -p tcp -m tcp --dport 8080", "-j MK-INPUT", "-A MK-FORWARD -i vethmk+ -j ACCEPT",
          "-j MK-EDGE", "10.42.1.2 dev vethmk", "10.42.2.0/24 via 10.42.2.0 dev mkvx.1",
          "10.42.1.0/24 dev vethmk-node", "10.43.0.0/16 dev vethmk-node", "0a:00:00:00:00:01"})
      CHECK(after.find(part) != std::string::npos);
  }
  CHECK(node.fetch(address) == "stdout F near\n");  // also by the pod that was there before
  space.leave();
}
