#include <net/if.h>
#include <netinet/if_ether.h>
#include <netpacket/packet.h>
#include <sys/stat.h>

#include "devices.h"
#include "skip.h"
#include "test_network.h"
#include "wireguard.h"

using namespace mk;
using namespace mk::podnetwork;
using namespace mk::podnetwork::testing;

namespace {

const std::string kOneKey = base64_encode(std::string(32, '1')),
                  kOtherKey = base64_encode(std::string(32, '2'));

bool skip_without_wireguard(const Namespace& space) {
  if (skip_without_network()) return true;
  space.enter();
  auto netlink = Netlink::open();
  const auto made = netlink->put_wireguard("trial", 1420);
  (void)netlink->delete_link("trial");
  space.leave();
  if (made.ok()) return false;
  mk::leave_out(made.error().message());
  return true;
}

// All that passes a node's end of the wire.
struct Listener {
  explicit Listener(const Namespace& space) {
    space.enter();
    fd = UniqueFd(::socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, htons(ETH_P_ALL)));
    sockaddr_ll wire{};
    wire.sll_family = AF_PACKET;
    wire.sll_protocol = htons(ETH_P_ALL);
    wire.sll_ifindex = static_cast<int>(::if_nametoindex("wan0"));
    REQUIRE(::bind(fd.get(), reinterpret_cast<const sockaddr*>(&wire), sizeof wire) == 0);
  }
  std::string heard() const {
    std::string out;
    char packet[65536];
    for (ssize_t got = 0; (got = ::recv(fd.get(), packet, sizeof packet, MSG_DONTWAIT)) > 0;)
      out.append(packet, static_cast<std::size_t>(got));
    return out;
  }
  UniqueFd fd;
};

struct Pair {
  const char *pods[2], *nodes[2];
};

// Two nodes that know each other.
struct Nodes {
  explicit Nodes(const Pair& as) : pair(as) { connect(spaces[0], spaces[1]); }
  void start() {
    for (int i = 0; i < 2; ++i) nodes[i].emplace(spaces[i], pair.pods[i], pair.nodes[i]);
  }
  void configure(int which, Encryption encryption) {
    spaces[which].enter();
    auto config = config_of(pair.pods[which], pair.nodes[which]);
    config.encryption = wanted[which] = encryption;
    const auto done = run(nodes[which]->loop, nodes[which]->network.configure(config));
    if (!done.ok()) FAIL(done.error().message());
  }
  PeerNode seen(int which) {
    PeerNode out = peer("node" + std::to_string(which), pair.nodes[which], pair.pods[which],
                        nodes[which]->network.vtep_mac());
    out.public_key = nodes[which]->network.public_key();
    out.encrypted = wanted[which] == Encryption::kRequired;
    return out;
  }
  void introduce() {
    for (int i = 0; i < 2; ++i) {
      spaces[i].enter();
      REQUIRE(run(nodes[i]->loop, nodes[i]->network.set_peers({seen(1 - i)})).ok());
    }
  }
  std::string shell(int which, const std::string& script) {
    spaces[which].enter();
    return rt::run_process_blocking(rt::Command({"sh", "-c", script}))->out;
  }
  Pair pair;
  Namespace spaces[2];
  Encryption wanted[2] = {Encryption::kOff, Encryption::kOff};
  std::optional<NetNode> nodes[2];
};

}  // namespace

TEST_CASE("nodes encrypt where both can, and never speak in the clear where one must not") {
  struct Case {
    Encryption own;
    bool own_key, required, key;
    Way way;
  };
  constexpr auto kOff = Encryption::kOff, kOffered = Encryption::kOffered, kRequired = Encryption::kRequired;
  for (const Case& each :
       {Case{kOff, false, false, false, Way::kPlain}, Case{kOff, false, false, true, Way::kPlain},
        Case{kOff, false, true, true, Way::kNone}, Case{kOffered, true, false, false, Way::kPlain},
        Case{kOffered, true, false, true, Way::kEncrypted}, Case{kOffered, true, true, true, Way::kEncrypted},
        Case{kOffered, false, true, true, Way::kNone}, Case{kOffered, false, false, true, Way::kPlain},
        Case{kRequired, true, false, false, Way::kNone}, Case{kRequired, true, true, false, Way::kNone},
        Case{kRequired, true, false, true, Way::kEncrypted}}) {
    INFO(static_cast<int>(each.own) << each.own_key << each.required << each.key);
    RoutedNetwork::Plan plan;
    plan.encryption = each.own;
    if (each.own_key) plan.public_key = kOneKey;
    PeerNode other = peer("other", "10.0.0.2", "10.42.2.0/24", "0a:00:00:00:00:01");
    other.encrypted = each.required;
    if (each.key) other.public_key = kOtherKey;
    CHECK(way_to(plan, other) == each.way);
  }
  RoutedNetwork::Plan plan;
  plan.encryption = Encryption::kRequired;
  plan.public_key = kOneKey;
  PeerNode other = peer("other", "10.0.0.2", "10.42.2.0/24", "0a:00:00:00:00:01");
  for (const auto& wrong : {std::string("no key"), kOtherKey.substr(4), kOneKey}) {
    other.public_key = wrong;
    CHECK(way_to(plan, other) == Way::kNone);
  }
}

TEST_CASE("a node's key is its own, for root alone, and stays") {
  TempDir dir;
  const std::string path = dir.path() + "/wireguard.key";
  const auto key = private_key_in(path);
  REQUIRE(key.ok());
  CHECK(base64_decode(*key)->size() == 32);
  struct stat file {};
  REQUIRE(::stat(path.c_str(), &file) == 0);
  CHECK((file.st_mode & 0777) == 0600);
  CHECK(*private_key_in(path) == *key);
  REQUIRE(write_file(path, "half a k", 0600).ok());  // of a disk that was full
  CHECK(*private_key_in(path) != *key);
}

TEST_CASE("pods of other nodes are reached encrypted, and so by IPv6", "[root]") {
  for (const Pair& pair : {Pair{{"10.42.1.0/24", "10.42.2.0/24"}, {"192.168.77.1", "192.168.77.2"}},
                           Pair{{"10.42.1.0/24,fd42:0:0:1::/64", "10.42.2.0/24,fd42:0:0:2::/64"},
                                {"192.168.77.1,fd77::1", "192.168.77.2,fd77::2"}},
                           Pair{{"fd42:0:0:1::/64", "fd42:0:0:2::/64"}, {"fd77::1", "fd77::2"}}}) {
    INFO(pair.pods[0]);
    Nodes two(pair);
    if (skip_without_wireguard(two.spaces[0])) return;
    two.start();
    two.introduce();
    const std::string far = two.nodes[1]->serve("plain-to-see");
    const Listener wire(two.spaces[0]);
    CHECK(two.nodes[0]->fetch(far) == "stdout F plain-to-see\n");
    CHECK(wire.heard().find("plain-to-see") != std::string::npos);  // by VXLAN
    for (const int which : {0, 1}) two.configure(which, Encryption::kRequired);
    two.introduce();
    (void)wire.heard();
    CHECK(two.nodes[0]->fetch(far) == "stdout F plain-to-see\n");
    const std::string heard = wire.heard();
    CHECK(heard.size() > 500);
    CHECK(heard.find("plain-to-see") == std::string::npos);
    CHECK(two.shell(0, "ip link").find(kVxlan) == std::string::npos);
    for (const int which : {0, 1}) two.configure(which, Encryption::kOff);
    two.introduce();
    CHECK(two.nodes[0]->fetch(far) == "stdout F plain-to-see\n");
    CHECK(two.shell(0, "ip link; ip route; ip -6 route").find(kWireGuardDevice) == std::string::npos);
    // The range of the node's own pods has such a route too.
    CHECK(
        two.shell(0, "(ip route; ip -6 route) | grep 'metric 4096' | grep -v '/24 \\|/64 ' || true").empty());
  }
}

TEST_CASE("a VPN of the machine's own that has the port is told", "[root]") {
  const Namespace space, other;
  if (skip_without_wireguard(space)) return;
  connect(space, other);
  NetNode node(space, "10.42.1.0/24", "192.168.77.1");
  space.enter();
  const UniqueFd taken(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  sockaddr_in port{};
  port.sin_family = AF_INET;
  port.sin_port = htons(51820);
  REQUIRE(::bind(taken.get(), reinterpret_cast<const sockaddr*>(&port), sizeof port) == 0);
  auto config = config_of("10.42.1.0/24", "192.168.77.1");
  config.encryption = Encryption::kRequired;
  const auto refused = run(node.loop, node.network.configure(config));
  REQUIRE_FALSE(refused.ok());
  CHECK(refused.error().message().find("UDP port 51820: ") != std::string::npos);
  CHECK(refused.error().message().find("Address already in use") != std::string::npos);
  config.encryption = Encryption::kOffered;  // of others: this node goes on as it was
  CHECK(run(node.loop, node.network.configure(config)).ok());
  CHECK(node.network.public_key().empty());
  space.leave();
}

TEST_CASE("encryption outlives what happens to a node", "[root]") {
  Nodes two({{"10.42.1.0/24", "10.42.2.0/24"}, {"192.168.77.1", "192.168.77.2"}});
  if (skip_without_wireguard(two.spaces[0])) return;
  two.start();
  two.configure(0, Encryption::kRequired);
  two.introduce();
  const std::string far = two.nodes[1]->serve("far");
  const Listener wire(two.spaces[0]);
  const auto reaches = [&] { return two.nodes[0]->fetch(far) == "stdout F far\n"; };
  // The other one has no key yet: nothing is sent, to its node or to the router.
  CHECK_FALSE(reaches());
  CHECK(wire.heard().find(IpAddress::parse(far)->bytes()) == std::string::npos);
  two.configure(1, Encryption::kOffered);
  two.introduce();
  CHECK(reaches());
  for (const char* damage : {"ip link del mkwg0", "ip route del 10.42.0.0/16 dev mkwg0"}) {
    INFO(damage);
    two.shell(0, damage);
    (void)wire.heard();
    CHECK_FALSE(reaches());
    CHECK(wire.heard().find(IpAddress::parse(far)->bytes()) == std::string::npos);
    REQUIRE(run(two.nodes[0]->loop, two.nodes[0]->network.mend(RepairScope::kAll)).ok());
    CHECK(reaches());
  }
  const std::string before = two.nodes[0]->network.public_key();
  two.configure(0, Encryption::kRequired);  // as after a restart
  CHECK(two.nodes[0]->network.public_key() == before);
  CHECK(reaches());
  two.shell(0, "rm " + two.nodes[0]->dir.path() + "/network/wireguard.key");
  two.configure(0, Encryption::kRequired);
  CHECK(two.nodes[0]->network.public_key() != before);
  two.introduce();
  CHECK(reaches());
  // Another address, of which only the node itself knows: it speaks first.
  two.shell(0,
            "ip addr add 192.168.77.9/24 dev wan0; ip addr del 192.168.77.1/24 dev wan0; "
            "ip addr add 192.168.77.9/24 dev wan0");
  CHECK(reaches());
  REQUIRE(run(two.nodes[0]->loop, two.nodes[0]->network.tear_down()).ok());
  CHECK(two.shell(0, "ip link; ip route").find("mk") == std::string::npos);
  CHECK_FALSE(file_exists(two.nodes[0]->dir.path() + "/network/wireguard.key"));
}

// A node in a van, whose address means nothing elsewhere, and a server whose public one is its router's.
TEST_CASE("a node is found at its external address", "[root]") {
  Nodes two({{"10.42.1.0/24", "10.42.2.0/24"}, {"192.168.77.1", "192.168.77.2"}});
  if (skip_without_wireguard(two.spaces[0])) return;
  two.start();
  for (const int which : {0, 1}) two.configure(which, Encryption::kRequired);
  const std::string far = two.nodes[1]->serve("far");
  PeerNode van = two.seen(0), server = two.seen(1);
  van.nodes = {*IpAddress::parse("10.8.8.8")};
  server.nodes = {*IpAddress::parse("10.9.9.9")};
  server.external = {*IpAddress::parse("192.168.77.2")};
  two.spaces[1].enter();
  REQUIRE(run(two.nodes[1]->loop, two.nodes[1]->network.set_peers({van})).ok());
  two.spaces[0].enter();
  REQUIRE(run(two.nodes[0]->loop, two.nodes[0]->network.set_peers({server})).ok());
  REQUIRE(run(two.nodes[0]->loop, two.nodes[0]->network.mend(RepairScope::kAll)).ok());
  CHECK(two.nodes[0]->fetch(far).ends_with("stdout F far\n"));  // WireGuard tries again after five seconds
}
