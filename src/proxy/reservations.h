#pragma once

#include <set>
#include <string>
#include <vector>

#include "mk/proxy/proxy.h"
#include "model.h"

namespace mk::proxy {

// The addresses and ports that the cluster itself depends on. No Service gets rules for them, whatever
// the API server has accepted or stored. Pure.
class Reservations {
 public:
  // `api_slice` is the EndpointSlice default/kubernetes; `servers` are the servers' Nodes. The slice and
  // `own_node` may be empty.
  Reservations(const ProxyOptions& options, const api::Object& api_slice, const api::Objects& servers,
               const api::Object& own_node = {});

  // Removes the reserved frontends from `ports`, and returns one sentence for each.
  std::vector<std::string> enforce(std::vector<ServicePort>& ports) const;

  bool has_port(int port) const { return server_ports_.contains(port) || kubelet_ports_.contains(port); }
  bool is_server(const std::string& address) const;

  bool operator==(const Reservations&) const = default;

 private:
  // Why the frontend gets no rules; empty if it may have them.
  std::string refuse_address(const std::string& ip) const;
  std::string refuse_external_ip(const ServicePort& port, const std::string& ip) const;
  std::string refuse_load_balancer_ip(const ServicePort& port, const std::string& ip) const;
  bool is_reserved(const ServicePort& port, int number) const;

  bool uses_wireguard_ = false;
  std::set<IpAddress> servers_;
  std::set<int> server_ports_;                     // API and peers
  std::set<int> kubelet_ports_;                    // the default, this node's and the servers'
  std::vector<std::pair<IpAddress, int>> ranges_;  // of pods and cluster IPs, with their prefix lengths
};

}  // namespace mk::proxy
