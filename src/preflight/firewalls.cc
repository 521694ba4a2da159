#include "firewalls.h"

#include <fmt/core.h>

#include <map>

#include "mk/base/files.h"
#include "mk/base/finding.h"
#include "mk/base/strings.h"
#include "mk/firewall/host_firewall.h"
#include "mk/firewall/iptables.h"
#include "mk/instance/health_notes.h"
#include "mk/preflight/open_ports.h"

namespace mk::preflight {
namespace {

using firewall::ForeignChain;

CheckResults pod_traffic_denials(const firewall::HostFirewall& all, IpFamily family, CheckResult::Mark mark,
                                 const char* subject) {
  using Kind = firewall::Traffic::Kind;
  const firewall::HostFirewall host = all.denying_own_links();
  CheckResults out;
  for (const Kind kind : {Kind::kForwardedFromPods, Kind::kFromPodsToNode})
    if (const auto found = firewall::diagnose(host, {kind, family});
        found && (out.empty() || out[0].cure != found->command))
      out.push_back({mark, subject, found->cause, found->command});
  return out;
}

// The installer extends firewalld's zone, unless the owner has forbidden that.
CheckResults check_rules_for_bridge(firewall::HostFirewall host, IpFamily family) {
  std::erase_if(host.chains, [](const ForeignChain& chain) {
    return !chain.names_pod_bridge ||
           (chain.tool == ForeignChain::Tool::kFirewalld && !file_exists("/etc/mk/no-exemptions"));
  });
  CheckResults out = pod_traffic_denials(host, family, CheckResult::Mark::kMissing, "upgrade");
  for (CheckResult& each : out) each.text = "new pods are not on the bridge mk0, and " + each.text;
  if (out.empty() && (host.iptables_names_only_bridge ||
                      std::ranges::count(host.chains, false, &ForeignChain::names_pod_links) > 0))
    out.push_back(
        {CheckResult::Mark::kMissing, "upgrade",
         "new pods are not on the bridge mk0, which rules of the firewall name; add the same rules for "
         "the links vethmk+, or \"vethmk*\" in nftables",
         ""});
  return out;
}

CheckResults check_published_ports(const api::Json& note) {
  using Kind = podnetwork::PortAdmission::Kind;
  std::vector<OpenPort> ports = open_ports(note, netlink::network_devices(), {}, {});
  ask_firewall(ports);
  std::map<std::string, CheckResult> out;
  for (const OpenPort& each : ports) {
    if (each.firewall.kind == Kind::kOpen) continue;
    const std::string effect = each.firewall.kind == Kind::kBlocked ? "would close"
                               : each.firewall.kind == Kind::kLimited
                                   ? "would close except for " + each.firewall.detail
                                   : "may close";
    const std::string text = fmt::format("the firewall{} does not allow port {} of {} ({}), so it {}",
                                         each.firewall.is_by_input ? "" : "'s forwarding", each.name(),
                                         excerpt(each.owner), excerpt(each.cause), effect);
    const auto [entry, is_new] =
        out.try_emplace(text + each.firewall.command,
                        CheckResult{CheckResult::Mark::kMissing, "upgrade", text, each.firewall.command});
    entry->second.text += (is_new ? " at " : ", ") + each.address.address.str();
  }
  CheckResults results;
  for (auto& [text, result] : out) results.push_back(std::move(result));
  return results;
}

}  // namespace

CheckResults check_host_firewall(IpFamily family) {
  const char* subject = family == IpFamily::kV4 ? "host firewall" : "IPv6 firewall";
  const auto host = firewall::read_host_firewall(family, firewall::save_rules(family).value_or(""));
  CheckResults out = pod_traffic_denials(host, family, CheckResult::Mark::kNote, subject);
  if (out.empty())
    out.push_back(
        {CheckResult::Mark::kOk, subject, "no nftables chain denies the traffic of pods by default", ""});
  if (host.denies_connections() && !firewall::has_gate(family))
    out.push_back(
        {CheckResult::Mark::kNote, subject,
         "this kernel lacks the iptables targets TEE and CONNMARK or the table security, so the firewall's "
         "forwarding rules decide about published ports",
         ""});
  if (host.denies_connections() && !host.forwarding_cards.empty() && !podnetwork::can_return_to_cards())
    out.push_back({CheckResult::Mark::kNote, subject,
                   "this kernel lacks the tc action mirred or the classifier u32, so published ports are "
                   "closed at the cards that forwarding rules name",
                   ""});
  if (host.denies_by_connection_mark)
    out.push_back({CheckResult::Mark::kNote, subject,
                   "published ports are closed, because an input rule denies by the whole connection mark; "
                   "give that rule the mask 0xfffffff",
                   ""});
  if (!firewall::has_rpfilter(family))
    out.push_back({CheckResult::Mark::kNote, subject,
                   family == IpFamily::kV4
                       ? "this kernel lacks the iptables match rpfilter, so only the sysctl rp_filter keeps "
                         "pods from forging addresses"
                       : "this kernel lacks the ip6tables match rpfilter, so pods can forge IPv6 addresses",
                   ""});
  return out;
}

CheckResults check_closing_ports(const std::string& data_dir) {
  CheckResults out;
  bool has_earlier_rules = false, has_firewall = false;
  for (const IpFamily family : firewall::iptables_families()) {
    const std::string saved = firewall::save_rules(family).value_or("");
    if (saved.find("\n:MK-SERVICES ") == std::string::npos || saved.find("\n:MK-EDGE ") != std::string::npos)
      continue;
    const auto host = firewall::read_host_firewall(family, saved);
    has_earlier_rules = true;
    has_firewall |= host.denies_connections();
    if (host.marks_by_card && host.has_input_chain())
      out.push_back(
          {CheckResult::Mark::kMissing, "upgrade",
           "rules of PREROUTING mark packets by their card, which misses the connections to published "
           "ports; match the card's address with -d instead",
           ""});
    for (CheckResult& each : check_rules_for_bridge(host, family))
      if (std::ranges::count(out, each.cure, &CheckResult::cure) == 0) out.push_back(std::move(each));
  }
  if (!has_earlier_rules) return out;
  const auto note =
      api::parse_json(instance::read_health_note(data_dir, instance::HealthNote::kPorts), own_data());
  if (note.ok())
    for (CheckResult& each : check_published_ports(*note)) out.push_back(std::move(each));
  else if (has_firewall)
    out.push_back(
        {CheckResult::Mark::kMissing, "upgrade",
         "each node port, load balancer and host port that the firewall does not allow would close, "
         "and the installed release does not list them",
         ""});
  if (out.empty()) out.push_back({CheckResult::Mark::kOk, "upgrade", "no published port closes", ""});
  return out;
}

}  // namespace mk::preflight
