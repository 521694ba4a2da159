#include <thread>

#include "skip.h"
#include "test_network.h"

using namespace mk;
using namespace mk::podnetwork;
using namespace mk::podnetwork::testing;

namespace {

// A machine. start() makes it a node that encrypts and has no pods.
struct Site {
  void shell(const std::string& script) const {
    space.enter();
    const auto done = rt::run_process_blocking(rt::Command({"sh", "-ec", script}));
    REQUIRE((done.ok() && done->success()));
  }

  void start(const std::string& name, const std::string& address, const std::string& pods, bool relays) {
    space.enter();
    pool.emplace(1);
    network.emplace(*pool, dir.path());
    auto config = config_of(pods, address);
    config.encryption = Encryption::kRequired;
    config.relays = relays;
    const auto done = run(loop, network->configure(config));
    if (!done.ok()) FAIL(done.error().message());
    seen = peer(name, address, pods, network->vtep_mac());
    seen.public_key = network->public_key();
    seen.is_relay = relays;
  }

  void meet(const Site& one, const Site& other) {
    space.enter();
    REQUIRE(run(loop, network->set_peers({one.seen, other.seen})).ok());
  }

  void mend() {
    space.enter();
    REQUIRE(run(loop, network->mend(RepairScope::kAll)).ok());
  }

  std::string check(const Site& other) {
    space.enter();
    NetworkCheckTargets targets;
    targets.kubelet_ports = {{other.seen.name, 10250}};
    return run(loop, network->check(targets)).message;
  }

  Namespace space;
  TempDir dir;
  rt::Loop loop;
  std::optional<rt::BlockingPool> pool;
  std::optional<RoutedNetwork> network;
  PeerNode seen;
};

// The site gets 192.168.8N.2, the router 192.168.7N.2 and the cloud 192.168.7N.1. The router admits only
// answers, and gives each flow a random port.
void put_behind_nat(const Site& site, const Site& router, const Site& cloud, int number) {
  router.space.enter();
  auto netlink = Netlink::open();
  REQUIRE(netlink->add_veth({"wan0", "wan" + std::to_string(number), cloud.space.own.get()}).ok());
  REQUIRE(netlink->add_veth({"lan0", "wan0", site.space.own.get()}).ok());
  const std::string n = "n=" + std::to_string(number) + "; ";
  cloud.shell(n + "ip link set wan$n up; ip addr add 192.168.7$n.1/24 dev wan$n");
  router.shell(n + R"(
    ip link set wan0 up; ip addr add 192.168.7$n.2/24 dev wan0; ip route add default via 192.168.7$n.1
    ip link set lan0 up; ip addr add 192.168.8$n.1/24 dev lan0; echo 1 > /proc/sys/net/ipv4/ip_forward
    iptables -t nat -A POSTROUTING -o wan0 -j MASQUERADE --random; iptables -A INPUT -i wan0 -j DROP)");
  site.shell(
      n +
      "ip link set wan0 up; ip addr add 192.168.8$n.2/24 dev wan0; ip route add default via 192.168.8$n.1");
}

}  // namespace

TEST_CASE("two nodes behind different NATs use the relay until one NAT forwards the port", "[root]") {
  if (skip_without_network()) return;
  Site cloud, shop, depot, shop_router, depot_router;
  cloud.space.enter();
  auto netlink = Netlink::open();
  if (const auto made = netlink->put_wireguard("trial", 1420); !made.ok()) {
    mk::leave_out(made.error().message());
    return;
  }
  // The cloud's machine also connects the two routers.
  put_behind_nat(shop, shop_router, cloud, 0);
  put_behind_nat(depot, depot_router, cloud, 1);
  cloud.shell("iptables -P FORWARD DROP; iptables -A FORWARD -p udp -j ACCEPT");
  cloud.shell("echo 1 > /proc/sys/net/ipv4/ip_forward");
  cloud.start("cloud", "192.168.70.1", "10.42.0.0/24", true);
  shop.start("shop", "192.168.80.2", "10.42.1.0/24", false);
  depot.start("depot", "192.168.81.2", "10.42.2.0/24", false);
  shop.seen.external = {*IpAddress::parse("192.168.70.2")};
  shop.seen.prefers_external = true;
  cloud.seen.external = std::exchange(cloud.seen.nodes, {*IpAddress::parse("192.168.72.1")});
  cloud.seen.prefers_external = true;
  cloud.meet(shop, depot);
  shop.meet(cloud, depot);
  depot.meet(cloud, shop);

  const auto check_until = [&](const std::string& ending) {
    std::string message;
    for (int round = 0; round < 40 && !message.ends_with(ending); ++round) {
      std::this_thread::sleep_for(std::chrono::seconds(1));
      shop.mend();
      depot.mend();
      message = shop.check(depot);
    }
    CHECK_THAT(message, Catch::EndsWith(ending));
  };
  check_until("node depot, also with full-size packets; cloud relays the traffic to node depot");
  cloud.shell("iptables -I FORWARD -i mkwg0 -o mkwg0 -j DROP");
  check_until("the relay's firewall may not forward from mkwg0 to mkwg0");
  shop_router.shell("iptables -t nat -A PREROUTING -i wan0 -p udp --dport 51820 -j DNAT --to 192.168.80.2");
  check_until("node depot, also with full-size packets");
}
