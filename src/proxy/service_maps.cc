#include "service_maps.h"

#include <netinet/in.h>

#include "mk/firewall/order.h"

namespace mk::proxy {
namespace {

using netlink::FilterChanges;
using netlink::FilterHook;
using netlink::FilterRule;
using netlink::PacketField;

constexpr const char* kFrontendSet = "frontends";
constexpr const char* kHairpinSet = "hairpins";
constexpr const char* kBalancerChain = "balance";

// Each new connection passes one rule for each endpoint of the largest port.
constexpr std::size_t kMappedEndpointsMax = 256;

std::string endpoint_map(std::size_t index) {
  return "endpoint-" + std::to_string(index);
}

std::vector<PacketField> frontend_fields() {
  return {PacketField::kDestination, PacketField::kDestinationPort, PacketField::kProtocol};
}

bool fits_maps(const ServicePort& port) {
  return port.node_port == 0 && port.external_ips.empty() && port.load_balancer_ips.empty() &&
         port.affinity_seconds == 0 && !port.internal_local && port.protocol != "sctp" &&
         port.endpoints.size() <= kMappedEndpointsMax;
}

}  // namespace

void ServiceMaps::take(const std::string& service, std::vector<ServicePort>& ports) {
  if (const auto before = frontends_.extract(service)) {
    for (const auto& frontend : before.mapped()) {
      wanted_.erase({frontend, service});
      changed_.insert(frontend);
    }
  }
  for (const ServicePort& port : ports) {
    if (!fits_maps(port)) continue;
    const std::string frontend = netlink::filter_key(IpAddress::parse(port.cluster_ip).value(), port.port) +
                                 netlink::protocol_key(port.protocol == "tcp" ? IPPROTO_TCP : IPPROTO_UDP);
    Targets& targets = wanted_[{frontend, service}];
    for (const Endpoint& endpoint : usable(port.endpoints, false))
      targets.emplace_back(IpAddress::parse(endpoint.ip).value(), endpoint.port);
    frontends_[service].push_back(frontend);
    changed_.insert(frontend);
  }
  std::erase_if(ports, fits_maps);
}

std::vector<std::string> ServiceMaps::services() const {
  std::vector<std::string> out;
  out.reserve(frontends_.size());
  for (const auto& [service, frontends] : frontends_) out.push_back(service);
  return out;
}

FilterChanges ServiceMaps::everything() {
  const IpFamily family = cluster_cidr_.family();
  FilterChanges out(family, kTable);
  out.replace_table();
  const std::vector both_addresses{PacketField::kSource, PacketField::kDestination};
  out.add_set(kFrontendSet, frontend_fields());
  out.add_set(kHairpinSet, both_addresses);
  out.add_chain(kBalancerChain);
  const auto balance = [&](FilterRule rule) {
    return rule.in_set(frontend_fields(), kFrontendSet).jump(kBalancerChain);
  };
  out.add_hook_chain("nat-output", "nat", FilterHook::kOutput, firewall::kServiceDnatPriority);
  out.add_rule("nat-output", balance(FilterRule(family)));
  // This table outlives a reload of firewalld, which flushes the node's edge with all of iptables.
  out.add_hook_chain("nat-prerouting", "nat", FilterHook::kPrerouting, firewall::kServiceDnatPriority);
  out.add_rule("nat-prerouting",
               balance(FilterRule(family).in_range(PacketField::kSource, cluster_cidr_, true)));
  for (const IpRange& source : routed_networks_)
    out.add_rule("nat-prerouting", balance(FilterRule(family).in_range(PacketField::kSource, source, true)));
  out.add_hook_chain("nat-postrouting", "nat", FilterHook::kPostrouting, firewall::kServiceSnatPriority);
  out.add_rule("nat-postrouting", FilterRule(family)
                                      .after_dnat()
                                      .in_set(both_addresses, kHairpinSet)
                                      .set_mark(firewall::kMasqueradeMark));
  // A packet that is still addressed to a frontend has found no endpoint. TCP gets a reset, because
  // ICMP errors are rate-limited and, over IPv6, do not end connect() at once.
  for (const auto& [chain, hook] :
       {std::pair{"filter-forward", FilterHook::kForward}, {"filter-output", FilterHook::kOutput}}) {
    out.add_hook_chain(chain, "filter", hook, firewall::kServiceFilterPriority);
    FilterRule unserved = FilterRule(family).new_connection().in_set(frontend_fields(), kFrontendSet);
    out.add_rule(chain, FilterRule(unserved).reset_tcp());
    out.add_rule(chain, unserved.reject());
  }
  written_.clear();
  hairpins_.clear();
  endpoint_maps_ = 0;
  add_endpoint_maps(out, 1);
  for (const auto& [key, targets] : wanted_) changed_.insert(key.first);
  write_changes(out, false);
  return out;
}

FilterChanges ServiceMaps::changes(bool removals) {
  FilterChanges out(cluster_cidr_.family(), kTable);
  write_changes(out, removals);
  return out;
}

void ServiceMaps::write_changes(FilterChanges& out, bool removals) {
  std::erase_if(changed_, [&](const std::string& frontend) {
    const auto found = wanted_.lower_bound({frontend, ""});
    const bool is_gone = found == wanted_.end() || found->first.first != frontend;
    if (is_gone == removals) write_frontend(out, frontend, is_gone ? nullptr : &found->second);
    return is_gone == removals;
  });
}

void ServiceMaps::write_frontend(FilterChanges& out, const std::string& frontend, const Targets* wanted) {
  const auto written = written_.extract(frontend);
  if (wanted && !written) out.add_elements(kFrontendSet, {frontend});
  if (!wanted && written) out.remove_elements(kFrontendSet, {frontend});
  const Targets none;
  const Targets& before = written ? written.mapped() : none;
  const Targets& after = wanted ? *wanted : none;
  if (after.size() > endpoint_maps_) add_endpoint_maps(out, after.size());
  for (std::size_t i = 0; i < std::max(before.size(), after.size()); ++i) {
    if (i < before.size() && i < after.size() && before[i] == after[i]) continue;
    if (i < before.size()) out.remove_elements(endpoint_map(i), {frontend});
    if (i < after.size()) out.add_destination(endpoint_map(i), frontend, after[i].first, after[i].second);
  }
  count_hairpins(out, after, 1);
  count_hairpins(out, before, -1);
  if (wanted) written_[frontend] = after;
}

void ServiceMaps::count_hairpins(FilterChanges& out, const Targets& targets, int sign) {
  for (const auto& [address, port] : targets) {
    if (!cluster_cidr_.contains(address)) continue;  // such a source is masqueraded anyway
    int& uses = hairpins_[address];
    if (uses == 0) out.add_elements(kHairpinSet, {netlink::filter_key(address, address)});
    uses += sign;
    if (uses > 0) continue;
    out.remove_elements(kHairpinSet, {netlink::filter_key(address, address)});
    hairpins_.erase(address);
  }
}

// Map i has the i-th endpoint of each frontend. The maps are tried from the last to the first, map i with the
// probability 1 / (i + 1). Those beyond a frontend's endpoints miss, so its endpoints are equally likely.
// One map with the random number in its key would be shorter, but `nft -f` could not load a saved ruleset.
void ServiceMaps::add_endpoint_maps(FilterChanges& out, std::size_t total) {
  while (endpoint_maps_ < total) out.add_destination_map(endpoint_map(endpoint_maps_++), frontend_fields());
  const IpFamily family = cluster_cidr_.family();
  out.clear_chain(kBalancerChain);
  out.add_rule(kBalancerChain, FilterRule(family)
                                   .in_range(PacketField::kSource, cluster_cidr_, false)
                                   .set_mark(firewall::kMasqueradeMark));
  for (auto left = static_cast<std::uint32_t>(total); left > 0; --left)
    out.add_rule(kBalancerChain,
                 FilterRule(family).one_in(left).dnat_by(frontend_fields(), endpoint_map(left - 1)));
}

}  // namespace mk::proxy
