#include "blocked_ports.h"

#include <catch2/catch.hpp>

using namespace mk;
using Kind = podnetwork::PortAdmission::Kind;

namespace {

preflight::OpenPort port_of(std::string owner, std::string cause, int number, Kind kind) {
  preflight::OpenPort out;
  out.protocol = "tcp";
  out.port = number;
  out.owner = std::move(owner);
  out.cause = std::move(cause);
  out.firewall = {.kind = kind, .command = "ufw allow " + out.name()};
  return out;
}

}  // namespace

TEST_CASE("A port is reported if the firewall blocks it at every address") {
  const auto blocked = port_of("service shop/broker", "LoadBalancer", 1883, Kind::kBlocked);
  const auto findings = node::blocked_port_findings({blocked, blocked});
  REQUIRE(findings.size() == 1);
  const Finding& finding = findings.begin()->second;
  CHECK(finding.reason == "PortBlocked");
  CHECK(finding.advice.kind == Advice::Kind::kDecision);
  CHECK(finding.advice.steps.at(0).command == "ufw allow 1883/tcp");
  for (const Kind other : {Kind::kOpen, Kind::kLimited, Kind::kUnknown})
    CHECK(node::blocked_port_findings({blocked, port_of(blocked.owner, blocked.cause, 1883, other)}).empty());
}

TEST_CASE("A blocked node port is reported only if its Service has no other port") {
  const auto node_port = port_of("service shop/broker", "nodePort", 30883, Kind::kBlocked);
  CHECK(node::blocked_port_findings({node_port}).size() == 1);
  CHECK(node::blocked_port_findings({node_port, port_of(node_port.owner, "LoadBalancer", 1883, Kind::kOpen)})
            .empty());
}
