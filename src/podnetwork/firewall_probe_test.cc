#include "mk/podnetwork/firewall_probe.h"

#include <array>

#include "test_network.h"

using namespace mk;
using namespace mk::podnetwork;
using namespace mk::podnetwork::testing;

namespace {

// The verdicts for the ports 1 to 6 at that address of the wire.
std::string verdicts(const char* address, const char* protocol = "tcp") {
  constexpr std::array kNames{"open", "only ", "blocked", "unknown"};
  std::vector<ProbedPort> ports;
  for (int port = 1; port <= 6; ++port)
    ports.push_back({"wan0", IpRange::parse(address).value(), protocol, port});
  std::string out;
  for (const PortAdmission& each : probe_firewall(ports))
    out += kNames.at(static_cast<std::size_t>(each.kind)) +
           (each.kind == PortAdmission::Kind::kLimited ? each.detail : "") + "; ";
  return out;
}

}  // namespace

TEST_CASE("a copy of the firewall shows whom it admits to each port", "[root]") {
  if (skip_without_network()) return;
  const Namespace one, two;
  connect(one, two);
  one.enter();
  CHECK(verdicts("192.168.77.1/24") == "open; open; open; open; open; open; ");
  const std::string rules = GENERATE(
      as<std::string>(),
      "iptables -P INPUT DROP; a='iptables -A INPUT -p tcp --dport'; $a 1 -j ACCEPT; $a 2 -j REJECT;"
      "$a 3 -s 192.168.77.0/24 -j ACCEPT; $a 4 -s 192.168.77.254,198.51.100.0/24 -j ACCEPT;"
      "$a 5 -i other0 -j ACCEPT; $a 6 ! -s 192.168.77.0/24 -j ACCEPT",
      "nft 'table inet host { set friends { type ipv4_addr; flags interval; elements = { 192.168.77.254, "
      "198.51.100.0/24 }; }; chain in { type filter hook input priority 10; policy drop; ct state invalid "
      "drop;"
      "iif wan0 tcp dport 1 accept; tcp dport 2 reject; ip saddr 192.168.77.0/24 tcp dport 3 accept;"
      "ip saddr @friends tcp dport 4 accept; iifname other0 accept; ip saddr != 192.168.77.0/24 tcp dport 6 "
      "accept; }; }'");
  shell(rules);
  const std::string before = shell("nft list ruleset | grep -v counter; ip -br link");
  CHECK(verdicts("192.168.77.1/24") ==
        "open; blocked; only 192.168.77.0/24; only 192.168.77.254/32,198.51.100.0/24; blocked; "
        "only networks other than 192.168.77.0/24; ");
  CHECK(verdicts("192.168.77.1/24", "udp") == "blocked; blocked; blocked; blocked; blocked; blocked; ");
  CHECK_THAT(verdicts("192.168.77.1/24", "sctp"), Catch::StartsWith("unknown"));
  CHECK_THAT(verdicts("fd77::1/64"),
             Catch::StartsWith(rules.starts_with("nft") ? "open; blocked; blocked" : "open; open; open"));
  CHECK(shell("nft list ruleset | grep -v counter; ip -br link") == before);

  const ProbedPort closed{"wan0", IpRange::parse("192.168.77.1/24").value(), "tcp", 2};
  shell(probe_firewall({closed}).front().command);
  CHECK(probe_firewall({closed}).front().kind == PortAdmission::Kind::kOpen);
  one.leave();
}

TEST_CASE("a published port must pass every chain that meets its packets", "[root]") {
  if (skip_without_network()) return;
  using enum PortAdmission::Kind;
  struct Case {
    const char* rules;
    PortAdmission::Kind result;
    bool has_command = false;
  };
  const std::string input = "iptables -P INPUT DROP; iptables -A INPUT -p tcp --dport 80 -j ACCEPT; ";
  const std::string bans = "iptables -A INPUT -s 192.0.2.7 -j DROP; ";
  const auto [prefix, each] = GENERATE_COPY(table<std::string, Case>({
      {input, {"iptables -P FORWARD DROP", kOpen}},
      {input, {"iptables -N log; iptables -A log -j DROP; iptables -A FORWARD -j log", kOpen}},
      {input, {"iptables -I INPUT -p tcp --dport 80 -j REJECT", kBlocked, true}},
      {input, {"iptables -A FORWARD -i wan0 -j DROP", kBlocked}},
      {input, {"iptables -A FORWARD -i wan0 -s 192.0.2.7 -j DROP; iptables -P FORWARD DROP", kOpen}},
      {input,
       {"iptables -N U; iptables -A U -i wan0 -j RETURN; iptables -A U -s 11.0.0.0/8 -j DROP;"
        "iptables -A FORWARD -j U",
        kOpen}},
      {input, {"iptables -A FORWARD -i wan0 -o other0 -j REJECT; iptables -D INPUT 1", kBlocked, true}},
      {input,
       {"nft 'table inet f { chain c { type filter hook forward priority 0; iifname virbr0 reject; }; }';"
        "iptables -D INPUT 1",
        kBlocked, true}},
      {input,
       {"nft 'table inet f { chain c { type filter hook forward priority 0; iifname \"wa*\" drop; }; }'",
        kBlocked}},
      {input,
       {"nft 'table inet f { chain c { type filter hook forward priority 0; "
        "iifname vmap { wan0 : drop, a : accept }; }; }'",
        kBlocked}},
      {bans,
       {"nft 'table inet f { chain c { type filter hook forward priority 0; policy drop; "
        "iifname \"vethmk*\" accept; }; }'",
        kBlocked, true}},
      {input,
       {"iptables -t mangle -A PREROUTING -j MARK --set-mark 1; iptables -I INPUT -m mark --mark 1 -j DROP",
        kBlocked, true}},
      {input,
       {"iptables -t mangle -A PREROUTING -j MARK --or-mark 0x3f00; iptables -A FORWARD -i wan0 -o a -j "
        "DROP; iptables -D INPUT 1",
        kBlocked, true}},
      {input, {"iptables -I INPUT -m connmark --mark 1 -j DROP", kBlocked}},
      {input, {"iptables -I INPUT -m connmark --mark 1/0xfffffff -j DROP", kOpen}},
      {input,
       {"nft 'table inet f { chain c { type filter hook input priority 0; ct mark 1 drop; }; }'", kBlocked}},
      {input,
       {"nft 'table inet f { chain c { type filter hook forward priority 0; iifname \"vethmk*\" accept; "
        "iifname != other0 drop; }; }'",
        kBlocked}},
      {input,
       {"nft 'table inet f { chain c { type filter hook forward priority 0; policy drop; iifname \"vethmk*\" "
        "accept; iifname { a, b } drop; }; }'",
        kOpen}},
      {input,
       {"nft 'table inet f { chain c { type filter hook forward priority 0; iifname \"vethmk*\" accept; "
        "iifname wan0 oifname a drop; counter reject; }; }'",
        kBlocked, true}},
      {bans, {"iptables -N USER; iptables -A USER -i wan0 -j DROP; iptables -A FORWARD -j USER", kBlocked}},
      {bans, {"iptables -A FORWARD ! -i wan0 -j DROP", kOpen}},
      {bans,
       {"nft 'table inet f { chain c { type filter hook forward priority 0; iifname wan0 drop; }; }'",
        kBlocked}},
      {"", {"nft 'table inet f { chain c { type filter hook output priority 0; policy drop; }; }'", kOpen}},
      {input,
       {"nft 'table inet f { chain c { type filter hook output priority 0; policy drop; }; }'", kBlocked,
        true}},
      {input,
       {"nft 'table inet f { chain c { type filter hook prerouting priority 0; fib saddr . iif oif missing "
        "drop; }; }'",
        kBlocked}},
  }));
  INFO(prefix << each.rules);
  const Namespace one, two;
  connect(one, two);
  one.enter();
  REQUIRE(can_return_to_cards());
  shell(prefix + each.rules);
  const ProbedPort port{"wan0", IpRange::parse("192.168.77.1/24").value(), "tcp", 80, true};
  const PortAdmission found = probe_firewall({port}).front();
  CHECK(found.kind == each.result);
  REQUIRE(found.command.empty() != each.has_command);
  if (each.has_command) {
    shell(found.command);
    CHECK(probe_firewall({port}).front().kind == kOpen);
  }
  one.leave();
}
