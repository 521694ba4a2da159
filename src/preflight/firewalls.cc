#include "firewalls.h"

#include "mk/firewall/host_firewall.h"
#include "mk/firewall/iptables.h"

namespace mk::preflight {

CheckResults check_host_firewall(IpFamily family) {
  using firewall::ForeignChain;
  using Kind = firewall::Traffic::Kind;
  const char* subject = family == IpFamily::kV4 ? "host firewall" : "IPv6 firewall";
  auto host = firewall::read_host_firewall(family, firewall::save_rules(family).value_or(""));
  // mk puts its own rules before those in the chains of iptables.
  std::erase_if(host.chains, [](const ForeignChain& chain) {
    return !chain.denies_by_default || chain.names_pod_bridge ||
           chain.tool == ForeignChain::Tool::kIptables || chain.tool == ForeignChain::Tool::kUfw;
  });
  CheckResults out;
  for (const Kind kind : {Kind::kForwardedFromPods, Kind::kFromPodsToNode})
    if (const auto found = firewall::diagnose(host, {kind, family});
        found && (out.empty() || out[0].cure != found->command))
      out.push_back({CheckResult::Mark::kNote, subject, found->cause, found->command});
  if (out.empty())
    out.push_back(
        {CheckResult::Mark::kOk, subject, "no nftables chain denies the traffic of pods by default", ""});
  return out;
}

}  // namespace mk::preflight
