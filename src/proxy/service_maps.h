#pragma once

#include <map>

#include "mk/netlink/nftables.h"
#include "model.h"

namespace mk::proxy {

// Service ports that have only a cluster IP, as elements of nftables maps, and which of them the kernel
// lacks. The kernel validates a whole table for each new rule or jump, but not for an element that holds
// data. So no Service has a rule or chain of its own. Pure.
class ServiceMaps {
 public:
  static constexpr const char* kTable = "mk-services";
  static constexpr int kFixedRules = 9;  // an intact table has at least so many

  explicit ServiceMaps(IpRange cluster_cidr, std::vector<IpRange> routed_networks = {})
      : cluster_cidr_(cluster_cidr), routed_networks_(std::move(routed_networks)) {}

  // Replaces the ports of a Service. Those that the maps can serve are removed from `ports`.
  void take(const std::string& service, std::vector<ServicePort>& ports);
  std::vector<std::string> services() const;

  // Each call assumes that the result of the previous one was committed; everything() does not.
  netlink::FilterChanges everything();
  netlink::FilterChanges updates() { return changes(false); }  // of new and changed frontends
  netlink::FilterChanges removals() { return changes(true); }

 private:
  using Targets = std::vector<std::pair<IpAddress, int>>;

  netlink::FilterChanges changes(bool removals);
  void write_changes(netlink::FilterChanges& out, bool removals);
  void write_frontend(netlink::FilterChanges& out, const std::string& frontend, const Targets* wanted);
  void count_hairpins(netlink::FilterChanges& out, const Targets& targets, int sign);
  void add_endpoint_maps(netlink::FilterChanges& out, std::size_t total);

  IpRange cluster_cidr_;
  std::vector<IpRange> routed_networks_;
  // A frontend is its key in the kernel. Two Services can have the same one while a deletion is in transit.
  std::map<std::pair<std::string, std::string>, Targets> wanted_;  // by frontend and Service
  std::map<std::string, std::vector<std::string>> frontends_;      // by Service
  std::set<std::string> changed_;

  std::map<std::string, Targets> written_;
  std::map<IpAddress, int> hairpins_;  // how often each pod is a target
  std::size_t endpoint_maps_ = 0;
};

}  // namespace mk::proxy
