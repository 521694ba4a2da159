#include "check_report.h"

#include <catch2/catch.hpp>

using namespace mk;
using namespace mk::podnetwork;

namespace {

using Kind = firewall::Traffic::Kind;

CheckResults all_reached() {
  const auto reached = [](const char* address) {
    return AddressResult{IpAddress::parse(address).value(), true};
  };
  const firewall::Traffic tunnel{Kind::kTunnel, IpFamily::kV4, "192.0.2.2", 8472};
  return {{reached("10.42.0.253")},
          {reached("10.43.0.10")},
          {reached("10.43.0.1")},
          {{"a", tunnel, true, true}, {"b", tunnel, true, true}}};
}

// On a host whose firewall has a chain on every hook.
NetworkVerdict judge(const CheckResults& results, bool has_vxlan = true) {
  RoutedNetwork::Plan plan;
  plan.tunnel_mtu = 1450;
  plan.device = "eth0";
  plan.has_vxlan = has_vxlan;
  return verdict_of(results, plan, [](const firewall::Traffic& traffic) {
    return firewall::Diagnosis{"a chain denies it",
                               traffic.kind == Kind::kTunnel ? "open the port" : "trust mk0"};
  });
}

}  // namespace

TEST_CASE("a network check that passes claims only what was reached") {
  CheckResults results = all_reached();
  CHECK(judge(results).message ==
        "a pod reached another pod, cluster DNS, the Service kubernetes, nodes a, b, also with full-size "
        "packets");
  results.dns.clear();
  results.nodes[1].passes_full_size.reset();
  CHECK(judge(results) == NetworkVerdict{NetworkVerdict::Status::kPassed, "NetworkCheckPassed",
                                         "a pod reached another pod, the Service kubernetes, nodes a, b"});
}

TEST_CASE("a failed network check names causes, and leaves out their consequences") {
  CheckResults results = all_reached();
  results.nodes[1].is_reached = false;
  CHECK(judge(results).message ==
        "pods cannot reach node b: that node's firewall or the network may block UDP port 8472");
  CHECK_THAT(judge(results, false).message, Catch::Contains("this kernel has no VXLAN"));
  results.nodes[0].is_reached = false;
  CHECK(judge(results).message ==
        "pods cannot reach nodes a, b: a chain denies it; to admit the traffic, run: open the port");
  results.api[0].is_reached = false;
  CHECK(judge(results).reason == "ServiceUnreachable");
  results.pods[0].is_reached = results.dns[0].is_reached = false;
  const std::string cause =
      "pods cannot reach other pods: a chain denies it; pods get no answer from cluster DNS at 10.43.0.10: a "
      "chain denies it";
  CHECK(judge(results) == NetworkVerdict{NetworkVerdict::Status::kFailed,
                                         "PodUnreachable",
                                         cause + "; to admit the traffic, run: trust mk0",
                                         cause,
                                         {{AdviceStep::Kind::kMachine, "trust mk0"}}});
}

TEST_CASE("a network check names the relay, or the need for one") {
  CheckResults results = all_reached();
  results.nodes[1].is_reached = false;
  results.nodes[1].lacks_handshake = true;
  CHECK_THAT(judge(results).message, Catch::EndsWith("needs --flannel-external-ip on the servers"));
  results.relay = "a";
  results.nodes[1].is_relayed = true;
  CHECK_THAT(judge(results).message,
             Catch::StartsWith("pods cannot reach node b directly or through the relay a: "));
  results.nodes[1].is_reached = true;
  CHECK_THAT(judge(results).message, Catch::EndsWith("; a relays the traffic to node b"));
}

TEST_CASE("the check of another program's proxy names the flag if Services do not answer") {
  CheckResults results = all_reached();
  CHECK(foreign_proxy_verdict(results).status == NetworkVerdict::Status::kPassed);
  results.dns[0].is_reached = false;
  CHECK(foreign_proxy_verdict(results).reason == "DNSUnreachable");
  results.api[0].is_reached = false;
  CHECK_THAT(foreign_proxy_verdict(results).message, Catch::Contains("--disable-kube-proxy"));
  CHECK(foreign_proxy_verdict({}).status == NetworkVerdict::Status::kError);
}
