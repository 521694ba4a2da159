#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "mk/api/gateway_service.h"
#include "mk/base/ip_set.h"
#include "mk/base/metrics.h"
#include "mk/client/client.h"
#include "mk/rt/blocking.h"
#include "mk/rt/clock.h"
#include "mk/rt/loop.h"
#include "mk/rt/random.h"

namespace mk::proxy {

// A cluster IP that this node's own process answers (cluster DNS does): traffic from the node and its pods to
// the frontend goes to a local address instead of to endpoints. Named by Service ("kube-system/kube-dns":
// whatever cluster IP it has) or by address (in force unless a Service of kube-system has that address and
// endpoints at another port than `local_port`).
struct LocalRedirect {
  std::string service;     // "namespace/name", or ""
  std::string cluster_ip;  // used when `service` is ""
  int port = 0;
  std::string protocol;  // "UDP", "TCP" or "SCTP"
  // Of this node. 127.0.0.1 does, and is out of others' reach. IPv6 has nothing like it: there it is an
  // address that only this node has, and the proxy closes it to others.
  std::string local_address;
  int local_port = 0;
  bool only_endpoint = false;  // in force while the Service has no second one
};

// An agent that may be in another network than the servers.
struct RemoteAgent {
  std::string join_host;
  std::vector<std::string> external_ips;
};

// A port at which machines outside the cluster reach a Service.
struct Frontend {
  enum class Kind : std::uint8_t { kExternalIp, kLoadBalancer, kNodePort, kHealthCheck };

  Kind kind = Kind::kNodePort;
  std::string protocol;  // "tcp", "udp", "sctp"
  int port = 0;
  IpSet addresses;                          // empty: the node's settings have closed it
  std::optional<IpAddress> requested = {};  // the Service's own address, for the kinds that have one
  bool has_endpoints = true;
  bool may_hide = false;  // a listener of the host at this port is neither an endpoint nor at another address
  bool is_pooled = false;  // `requested` is from the pool, so no socket of the host answers there

  const char* field() const;  // of the Service
  bool operator==(const Frontend&) const = default;
};

struct ProxyOptions {
  std::string node_name;
  std::vector<IpRange> cluster_cidr;     // where pods live: one range of each family that Services have
  std::vector<IpRange> service_cidr;     // of cluster IPs
  int kubelet_port = 10250;              // of this node
  std::string bind_address = "0.0.0.0";  // of what it listens on itself
  std::vector<LocalRedirect> local_redirects;
  // False: another program implements Services. The proxy then only announces the addresses of the pool, and
  // keeps the node's own servers from answering there and at the loopback.
  bool serves = true;
  std::optional<RemoteAgent> remote_agent;
  std::optional<IpAddress> virtual_ip;  // of the API, on a server
  bool announces = true;                // pool addresses
  bool gateway_on_bridge = false;       // a gateway or a relay listens at this node's bridge addresses
  // Called at the start and after each change, so that other components need no watches of their own.
  std::function<void(const api::GatewayView&)> see_gateways = [](const api::GatewayView&) {};
  std::vector<IpRange> routed_networks;      // they reach cluster IPs as pods do
  IpSet published = IpSet::all();            // elsewhere, Services and host ports answer only the cluster
  IpSet node_port_addresses = IpSet::all();  // a part of `published`
  std::function<void(const api::Key& service, std::vector<Frontend>)> see_frontends = [](auto&&...) {};
  std::function<void()> rules_written = [] {};
  MetricSet* metrics = nullptr;  // where it counts; outlives the proxy
};

// Services on this node: ClusterIP, NodePort, external and load balancer addresses become iptables rules in
// mk's own chains, changed incrementally as Services and EndpointSlices change.
class Proxy {
 public:
  virtual ~Proxy() = default;
  // Returns once the rules of all present Services are in force.
  virtual rt::Task<Result<void>> start() = 0;
  // Leaves the rules as they are (a restart must not cut connections).
  virtual rt::Task<> stop() = 0;
  // Removes every rule and chain of mk: for `--down`. Needs no start(); stop() comes first if there was one.
  virtual rt::Task<Result<void>> tear_down() = 0;
  // Records an event about a Service.
  virtual void warn(const api::Key& service, const char* reason, const std::string& message) = 0;
  // False while the kernel refuses what Services ask for.
  virtual bool up_to_date() const = 0;
  virtual rt::WallTime updated_at() const = 0;  // when the rules were right for the last time
};

// `client` acts as system:kube-proxy. References must outlive the proxy.
std::unique_ptr<Proxy> make_proxy(rt::Loop& loop, rt::Clock& clock, rt::Random& random,
                                  rt::BlockingPool& pool, client::Client& client, ProxyOptions options);

// This machine goes down: another node is to answer for the load balancers' addresses that it has. Without a
// proxy that runs.
void release_pool_addresses();

}  // namespace mk::proxy
