#pragma once

#include <memory>
#include <string>
#include <vector>

#include "mk/base/metrics.h"
#include "mk/net/server.h"
#include "mk/proxy/proxy.h"

namespace mk::node {

// Where kube-proxy answers, in plain HTTP. As in k3s, both ports are for this machine alone by default.
struct ProxyAddresses {
  std::string metrics_address = "127.0.0.1", health_address = "127.0.0.1";
  int metrics_port = 10249, health_port = 10256;
  std::vector<IpRange> node_port_ranges = {};
  bool node_ports_at_primary = false;

  // As in kube-proxy, a family that the flag does not name is not limited.
  IpSet node_port_addresses(const std::vector<std::string>& node_ips) const;
};

// Kubernetes' flags of kube-proxy that have a meaning here: metrics-bind-address and healthz-bind-address, as
// IP[:PORT], and nodeport-addresses. Another one is named in the log and has no effect. kInvalid: no address.
Result<ProxyAddresses> read_proxy_arguments(const std::vector<std::string>& arguments);

class ProxyDoors {
 public:
  ProxyDoors(rt::Loop& loop, rt::Clock& clock, const MetricSet& metrics)
      : loop_(loop), clock_(clock), metrics_(metrics) {}

  // A port that another program has is said in the log, and done without.
  void open(const ProxyAddresses& addresses, const proxy::Proxy& proxy);
  rt::Task<> close();

 private:
  void listen(const std::string& address, int port, net::Handler handler);

  rt::Loop& loop_;
  rt::Clock& clock_;
  const MetricSet& metrics_;
  std::vector<std::unique_ptr<net::HttpServer>> servers_;
};

}  // namespace mk::node
