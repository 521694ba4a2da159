#pragma once

#include <fcntl.h>
#include <sched.h>

#include <fstream>

#include "containers/test_node.h"
#include "routed_network.h"
#include "skip.h"

// Nodes with pods for unit tests, in network namespaces on one machine. Needs root.
namespace mk::podnetwork::testing {

using namespace runtime;
using namespace runtime::testing;

// A network namespace of the test's own; nothing of it outlives the test.
struct Namespace {
  Namespace() : before(::open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC)) {
    REQUIRE(::unshare(CLONE_NEWNET) == 0);
    own = UniqueFd(::open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC));
    auto netlink = Netlink::open();
    REQUIRE(netlink->set_up(1).ok());
    leave();
  }
  ~Namespace() { leave(); }
  void enter() const {
    REQUIRE(::setns(own.get(), CLONE_NEWNET) == 0);
  }  // threads started from now on are in it, too
  void leave() const { (void)::setns(before.get(), CLONE_NEWNET); }
  UniqueFd before, own;
};

inline bool skip_without_network() {
  if (skip_without_runtime()) return true;
  const auto iptables = rt::run_process_blocking(rt::Command({"iptables-restore", "--version"}));
  if (iptables.ok() && iptables->success()) return false;
  mk::skip("needs iptables");
  return true;
}

inline std::string shell(const std::string& script) {
  const auto done = rt::run_process_blocking(rt::Command({"sh", "-ec", script}));
  REQUIRE(done.ok());
  INFO(script << ": " << done->err);
  REQUIRE(done->success());
  return done->out;
}

// By a wire with 192.168.77.1 and fd77::1 at one end, .2 and ::2 at the other.
inline void connect(const Namespace& one, const Namespace& two) {
  one.enter();
  auto netlink = Netlink::open();
  REQUIRE(netlink->add_veth({"wan0", "wan0", two.own.get()}).ok());
  for (const auto& [space, addresses] :
       {std::pair(&one, "192.168.77.1/24,fd77::1/64"), std::pair(&two, "192.168.77.2/24,fd77::2/64")}) {
    space->enter();
    auto inner = Netlink::open();
    const auto wan = inner->link("wan0");
    REQUIRE(wan);
    // While the kernel asks whether somebody else has the card's own address, it looks for no neighbours.
    std::ofstream("/proc/sys/net/ipv6/conf/wan0/accept_dad") << 0;
    REQUIRE(inner->set_up(wan->index).ok());
    for (const auto& address : ip_ranges(addresses)) REQUIRE(inner->add_address(wan->index, address).ok());
  }
}

inline PodNetworkConfig config_of(const std::string& pods, const std::string& node) {
  PodNetworkConfig out;
  out.pods = ip_ranges(pods);
  out.cluster = ip_ranges("10.42.0.0/16,fd42::/56");
  out.services = ip_ranges("10.43.0.0/16,fd43::/112");
  for (const auto part : split(node, ',')) out.nodes.push_back(*IpAddress::parse(part));
  return out;
}

inline PeerNode peer(const std::string& name, const std::string& nodes, const std::string& pods,
                     const std::string& mac, bool direct = false) {
  const auto config = config_of(pods, nodes);
  return {name, config.nodes, config.pods, mac, direct, "", false, {}};
}

// A node in its namespace, with its end of the wire to the others.
struct NetNode {
  NetNode(const Namespace& space_, const std::string& pods, const std::string& address) : space(space_) {
    space.enter();
    auto configured = run(loop, network.configure(config_of(pods, address)));
    if (!configured.ok()) FAIL(configured.error().message());
    node.emplace(&network);
  }
  ~NetNode() {
    space.enter();
    node.reset();
    const auto down = run(loop, network.tear_down());
    if (!down.ok()) mk::remark(down.error().message());
    space.leave();
  }
  std::string serve(const std::string& text) {
    space.enter();
    const auto pod = node->sandbox({});
    node->start(pod.id, node->config("serve", {"/bin/sh", "-c",
                                               "while true; do echo " + text + " | nc -l -p 80; done"}));
    REQUIRE(!pod.ips.empty());
    return pod.ips.back();
  }
  std::string fetch(const std::string& address) {
    space.enter();
    const auto pod = node->sandbox({});
    const std::string name = "get" + std::to_string(TestNode::counter()++);
    node->script(
        pod.id, node->config(
                    name, {"/bin/sh", "-c",
                           "for i in 1 2 3 4 5 6 7 8; do nc -w 2 " + address +
                               " 80 </dev/null && exit 0; sleep 0.3; done; ip addr; ip route; ip -6 route"}));
    return node->log(name);
  }
  const Namespace& space;
  rt::Loop loop;
  rt::BlockingPool pool{2};
  TempDir dir;
  RoutedNetwork network{pool, dir.path()};
  std::optional<TestNode> node;
};

}  // namespace mk::podnetwork::testing
