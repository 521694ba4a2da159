#include "host_watcher.h"

#include <algorithm>
#include <utility>

#include "mk/base/files.h"
#include "mk/base/finding_reasons.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/firewall/backends.h"
#include "mk/instance/host.h"
#include "mk/instance/network_settings.h"
#include "mk/instance/own_addresses.h"
#include "mk/podnetwork/pod_network.h"
#include "mk/preflight/preflight.h"

namespace mk::node {
namespace {

constexpr Log kLog("node");

bool replace_if_changed(std::string& known, std::string present) {
  return std::exchange(known, std::move(present)) != known;
}

}  // namespace

HostWatcher::HostWatcher(const instance::Options& options, const instance::ClusterSettings& cluster,
                         std::vector<std::string>& addresses, std::string resolv_conf_path)
    : options_(options),
      cluster_(cluster),
      addresses_(addresses),
      resolv_conf_path_(std::move(resolv_conf_path)),
      interface_(instance::interface_of(addresses.front())),
      resolv_conf_(read_file(resolv_conf_path_).value_or("")),
      iptables_(firewall::iptables_identity()) {
  if (const std::string& wanted = options.flannel_iface;
      !wanted.empty() && !interface_.empty() && wanted != interface_)
    kLog.warn("nodes reach each other at --node-ip, which is not on --flannel-iface", "node-ip",
              addresses.front(), "on", interface_, "flannel-iface", wanted);
  check_ranges();
}

HostWatcher::Changes HostWatcher::look() {
  Changes out;
  // An address that --node-ip names may be one that moves between machines.
  if (options_.node_ip.empty()) {
    out.addresses = follow_addresses();
    hold_address();
  }
  out.name_servers = replace_if_changed(resolv_conf_, read_file(resolv_conf_path_).value_or(""));
  out.iptables = replace_if_changed(iptables_, firewall::iptables_identity());
  if (out.iptables) kLog.warn("the iptables of this machine has changed", "now", iptables_);
  check_ranges();
  return out;
}

// After another lease, or when the network comes later than mk.
bool HostWatcher::follow_addresses() {
  auto now = instance::present_addresses(options_, instance::families_of(cluster_.cluster_cidr), addresses_,
                                         interface_);
  if (now.empty() || now == addresses_) return false;
  kLog.warn("the address of this machine has changed", "before", join(addresses_, ", "), "now",
            join(now, ", "));
  addresses_ = std::move(now);
  interface_ = instance::interface_of(addresses_.front());
  return true;
}

// Network managers remove the address with the cable. Local pods, and the API server's connections to the
// kubelet, keep using it until it is back or another one takes its place.
void HostWatcher::hold_address() {
  const std::string& address = addresses_.front();
  if (holds_address_ && !instance::interface_of(address).empty()) {
    instance::remove_loopback_address();
    holds_address_ = false;
  } else if (!holds_address_ && !instance::reaches_itself_at(address)) {
    const auto added = instance::add_loopback_address(address);
    holds_address_ = added.ok();
    kLog.warn("this machine has lost its address; keeping it on the loopback interface for local pods",
              "address", address, "error", added.ok() ? "" : added.error().message());
  }
}

// A LAN that merely contains a range, such as 10.0.0.0/8, usually has no machine there, and is only logged.
void HostWatcher::check_ranges() {
  // The devices of CNI plugins have addresses of both ranges.
  if (options_.flannel_backend == podnetwork::kNetworkPlugins) return;
  const auto devices = netlink::network_devices();
  std::vector<std::string> present;
  for (const auto& [flag, ranges] : {std::pair("--cluster-cidr", &cluster_.cluster_cidr),
                                     std::pair("--service-cidr", &cluster_.service_cidr)})
    for (const preflight::RangeConflict& each :
         preflight::find_range_conflicts(flag, *ranges, devices, addresses_.front())) {
      present.push_back(each.text);
      if (std::ranges::count(conflicts_, each.text) > 0) continue;
      kLog.warn("this node and its pods may not reach a part of the machine's network", "why", each.text);
      if (each.hides_device)
        problems_.report(each.text,
                         {"", "RangeConflict",
                          each.text + ", so the machines of that network get no answers; give that "
                                      "device another network, because a cluster's ranges cannot change",
                          Advice::next_step(AdviceStep::on_machine("ip address")).on("that machine")});
    }
  for (const std::string& former : std::exchange(conflicts_, present))
    if (std::ranges::count(present, former) == 0) problems_.resolve(former);
}

}  // namespace mk::node
