#include <fcntl.h>
#include <sched.h>

#include <catch2/catch.hpp>

#include "mk/base/unique_fd.h"
#include "mk/firewall/edge.h"
#include "mk/firewall/host_firewall.h"
#include "mk/firewall/iptables.h"
#include "mk/firewall/order.h"
#include "mk/netlink/devices.h"
#include "mk/rt/process.h"
#include "skip.h"

using namespace mk;
using namespace mk::firewall;

namespace {

const std::string kPodChains =
    edge_rules({IpRange::parse("10.42.0.0/16").value(), IpRange::parse("10.43.0.0/16").value()}, {});
constexpr const char* kServiceChains =
    "*nat\n:MK-SERVICES - [0:0]\n:MK-POSTROUTING-PROXY - [0:0]\nCOMMIT\n*filter\n:MK-SERVICES - [0:0]\n"
    ":MK-EXTERNAL - [0:0]\n:MK-LOOPBACK-PROXY - [0:0]\n:MK-FORWARD-PROXY - [0:0]\nCOMMIT\n";

// The test's thread is in a new network namespace while this lives.
class OwnNetwork {
 public:
  OwnNetwork() : entered_(::unshare(CLONE_NEWNET) == 0) {
    if (!entered_) mk::skip("needs root");
  }
  ~OwnNetwork() {
    if (entered_) CHECK(::setns(before_.get(), CLONE_NEWNET) == 0);
  }
  OwnNetwork(const OwnNetwork&) = delete;
  OwnNetwork& operator=(const OwnNetwork&) = delete;
  explicit operator bool() const { return entered_; }

 private:
  UniqueFd before_{::open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC)};
  bool entered_;
};

std::string shell(const std::string& script) {
  const auto done = rt::run_process_blocking(rt::Command({"sh", "-ec", script}));
  REQUIRE(done.ok());
  INFO(script << ": " << done->err);
  REQUIRE(done->success());
  return done->out;
}

std::string forward_targets() {
  std::string out;
  for_each_rule(save_rules(IpFamily::kV4).value(), [&out](const SavedRule& rule) {
    if (rule.table == "filter" && rule.chain == "FORWARD") out += std::string(rule.target) + ";";
  });
  return out;
}

HostFirewall host_firewall() {
  return read_host_firewall(IpFamily::kV4, save_rules(IpFamily::kV4).value());
}

std::string cause_of(Traffic::Kind kind) {
  return diagnose(host_firewall(), {kind, IpFamily::kV4, "192.0.2.7", 8472}).value_or(Diagnosis()).cause;
}

}  // namespace

TEST_CASE("the version of iptables decides about --random-fully") {
  CHECK(features_of_version("iptables v1.8.9 (nf_tables)\n").random_fully);
  CHECK(features_of_version("iptables v1.6.2").random_fully);
  CHECK_FALSE(features_of_version("iptables v1.6.1").random_fully);
  CHECK_FALSE(features_of_version("iptables v1.4.21").random_fully);
}

TEST_CASE("a jump that the first release appended moves to the front") {
  const std::string saved =
      "*filter\n-A INPUT -j REJECT\n-A INPUT -j MK-INPUT\n"
      "-A FORWARD -m comment --comment \"mk pods\" -j MK-FORWARD\n-A MK-INPUT -i mk0 -j ACCEPT\nCOMMIT\n"
      "*nat\n-A POSTROUTING -j MK-POSTROUTING\nCOMMIT\n";
  CHECK_THAT(missing_jumps(saved, Owner::kPods),
             Catch::StartsWith(
                 "*filter\n-D INPUT -j MK-INPUT\n-I INPUT 1 -m comment --comment \"mk pods\" -j MK-INPUT\n"
                 "-I FORWARD 2 -j MK-ADMITTED\nCOMMIT\n"));
  CHECK_THAT(own_rules(saved, Owner::kPods),
             Catch::Contains("MK-INPUT -i mk0") && !Catch::Contains("REJECT"));
}

TEST_CASE("jumps have one order, whichever owner writes first", "[root]") {
  const bool pods_first = GENERATE(false, true);
  const OwnNetwork network;
  if (!network) return;
  shell("iptables -A FORWARD -j REJECT");
  for (const bool pods : {pods_first, !pods_first, true, false})
    REQUIRE(
        put_rules(IpFamily::kV4, pods ? kPodChains : kServiceChains, pods ? Owner::kPods : Owner::kServices)
            .ok());
  const std::string whole = "MK-EXTERNAL;MK-SERVICES;MK-FORWARD-PROXY;MK-FORWARD;MK-ADMITTED;REJECT;";
  CHECK(forward_targets() == whole);
  shell("iptables -D FORWARD 2");
  REQUIRE(put_rules(IpFamily::kV4, "", Owner::kServices).ok());
  CHECK(forward_targets() == whole);
  REQUIRE(remove_rules(IpFamily::kV4, Owner::kPods).ok());
  CHECK(forward_targets() == "MK-EXTERNAL;MK-SERVICES;MK-FORWARD-PROXY;REJECT;");
}

TEST_CASE("behind a firewall, Services that are restored before the edge translate nothing from outside",
          "[root]") {
  const bool has_firewall = GENERATE(false, true);
  const OwnNetwork network;
  if (!network) return;
  if (has_firewall) shell("iptables -P INPUT DROP");
  const auto holds = [] { return shell("iptables -t nat -S MK-HOLD").ends_with("-j ACCEPT\n"); };
  for (int flush = 0; flush < 2; ++flush) {
    shell("iptables -t nat -F");
    REQUIRE(put_rules(IpFamily::kV4, kServiceChains, Owner::kServices).ok());
    CHECK(holds() == has_firewall);
    REQUIRE(put_rules(IpFamily::kV4, kPodChains, Owner::kPods).ok());
    REQUIRE(put_rules(IpFamily::kV4, kServiceChains, Owner::kServices).ok());
    CHECK(!holds());
  }
}

TEST_CASE("a device without a hardware address is listed", "[root]") {
  const OwnNetwork network;
  if (!network) return;
  shell("ip tuntap add mode tun name vpn0; ip address add 192.0.2.1/24 dev vpn0");
  CHECK(netlink::device_of(IpAddress::parse("192.0.2.1").value()) == "vpn0");
}

TEST_CASE("admitted connections are accepted after a firewall's rules, and before its default", "[root]") {
  const OwnNetwork network;
  if (!network) return;
  const auto after = [](const char* change) {
    shell(change);
    REQUIRE(put_rules(IpFamily::kV4, kPodChains, Owner::kPods).ok());
    CHECK(missing_jumps(save_rules(IpFamily::kV4).value(), Owner::kPods).empty());
    return forward_targets();
  };
  CHECK(after("true") == "MK-FORWARD;MK-ADMITTED;");
  CHECK(after("iptables -A FORWARD -i wg0 -j ACCEPT") == "MK-FORWARD;MK-ADMITTED;ACCEPT;");
  CHECK(after("iptables -A FORWARD -s 192.0.2.7 -j DROP") == "MK-FORWARD;ACCEPT;DROP;MK-ADMITTED;");
  CHECK(after("iptables -I FORWARD 3 -j REJECT") == "MK-FORWARD;ACCEPT;MK-ADMITTED;REJECT;DROP;");
}

TEST_CASE("jumps are added once to a table that iptables-save cannot print", "[root]") {
  const OwnNetwork network;
  if (!network) return;
  shell(
      "nft 'table ip filter { chain FORWARD { type filter hook forward priority 0; tcp dport { 22, 80 } "
      "drop; }; }'");
  for (int i = 0; i < 3; ++i) REQUIRE(put_rules(IpFamily::kV4, kPodChains, Owner::kPods).ok());
  CHECK(missing_jumps(save_rules(IpFamily::kV4).value(), Owner::kPods).empty());
  CHECK(shell("nft list chain ip filter FORWARD | grep -c MK-FORWARD") == "1\n");
  REQUIRE(remove_rules(IpFamily::kV4, Owner::kPods).ok());
  CHECK_THAT(shell("nft list ruleset"), !Catch::Contains("MK-") && Catch::Contains("22, 80"));
}

TEST_CASE("the chain that denies the traffic of pods is named, with a command that its tool accepts",
          "[root]") {
  using enum Traffic::Kind;
  const OwnNetwork network;
  if (!network) return;
  shell("iptables -P FORWARD DROP; iptables -P INPUT DROP");
  REQUIRE(put_rules(IpFamily::kV4, kPodChains, Owner::kPods).ok());
  CHECK(cause_of(kForwardedFromPods).empty());  // mk's rules come first
  CHECK(cause_of(kTunnel) == "the firewall chain INPUT of iptables probably denies UDP port 8472");
  shell("iptables -I FORWARD -j REJECT; iptables -I INPUT -j REJECT");
  CHECK_THAT(cause_of(kForwardedFromPods),
             Catch::StartsWith("the firewall chain FORWARD of iptables probably"));
  const auto run_commands = [] {
    for (const auto kind : {kForwardedFromPods, kFromPodsToNode, kTunnel, kRoutedFromNode, kToPort})
      shell(diagnose(host_firewall(), {kind, IpFamily::kV4, "192.0.2.7", 8472}).value().command);
  };
  run_commands();
  shell(
      "nft 'flush ruleset; table inet bans { chain through { type filter hook forward priority 0; "
      "ip saddr 192.0.2.9 drop; }; }; table inet host { chain in { type filter hook input priority 0; policy "
      "drop; }; "
      "chain through { type filter hook forward priority 0; counter reject; }; }'");
  CHECK_THAT(cause_of(kForwardedFromPods),
             Catch::Contains("\"through\" of the nftables table \"inet host\" probably"));
  CHECK_THAT(cause_of(kFromPodsToNode), Catch::Contains("\"in\" of the nftables table \"inet host\""));
  run_commands();
  CHECK_THAT(cause_of(kForwardedFromPods), Catch::Contains("\"inet bans\" may deny"));
}

TEST_CASE("the fingerprint of the host's firewall ignores mk's own rules", "[root]") {
  const OwnNetwork network;
  if (!network) return;
  shell("nft 'table ip filter { chain input { type filter hook input priority 0; }; }'");
  REQUIRE(put_rules(IpFamily::kV4, kPodChains, Owner::kPods).ok());
  std::uint64_t last = host_firewall().fingerprint;
  REQUIRE(put_rules(IpFamily::kV4, kServiceChains, Owner::kServices).ok());
  shell(
      "iptables -A MK-SERVICES -j REJECT; nft 'table ip mk-x { chain c { type filter hook input priority 0; "
      "drop; }; }'");
  CHECK(host_firewall().fingerprint == last);
  for (const char* change :
       {"iptables -P FORWARD DROP", "iptables -A INPUT -p tcp -j DROP",
        "nft add rule ip filter input udp dport 53 drop", "nft 'chain ip filter input { policy drop; }'"}) {
    INFO(change);
    shell(change);
    const std::uint64_t now = host_firewall().fingerprint;
    CHECK(now != std::exchange(last, now));
  }
}
