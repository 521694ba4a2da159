#pragma once

#include <functional>
#include <memory>
#include <string>

#include "blocked_ports.h"
#include "host_watcher.h"
#include "mk/client/client.h"
#include "mk/dns/dns.h"
#include "mk/gateway/gateway.h"
#include "mk/history/keeper.h"
#include "mk/instance/join.h"
#include "mk/instance/options.h"
#include "mk/instance/runtime_options.h"
#include "mk/kubelet/kubelet.h"
#include "mk/mirror/mirrors.h"
#include "mk/networkpolicy/network_policies.h"
#include "mk/proxy/proxy.h"
#include "mk/rt/blocking.h"
#include "mk/rt/group.h"
#include "mk/upgrade/node_upgrade.h"
#include "offline/node_state.h"
#include "port_table.h"
#include "proxy_doors.h"

namespace mk::node {

constexpr int kNodeDnsPort = 10053;

struct WorkerOptions {
  instance::Options options;
  instance::ClusterSettings cluster;
  std::string node_name;
  std::vector<std::string>
      node_ips;  // one of each of the cluster's families, as far as this machine has them
  net::TlsIdentity kubelet_identity;
  pki::KeyPair client_certificate;                        // this node's, for kubelets of others
  std::function<std::vector<std::string>()> server_urls;  // of the API, the one in use first
  bool alone = false;                                     // the process is nothing but this node
  std::function<bool()> is_store_full;                    // on a server; see KubeletOptions
  bool always_pulls_images = false;  // the servers have enabled the admission plugin AlwaysPullImages
  const offline::NodeState* state = nullptr;  // required; it outlives the worker
  rt::MonoTime gateway_start;                 // safe mode keeps the gateway's last routes until then
  std::function<void(const std::string&)> show_status = [](const std::string&) {
  };  // one line, after each change
};

// Both a start and `mk check` call this, so a node's further checks belong here.
Result<void> check_worker_settings(const WorkerOptions& worker);

// The node side of mk: runtime, kubelet, proxy, DNS and gateway. The same on a server and on an agent; only
// the clients differ.
class Worker {
 public:
  struct Clients {
    client::Client& kubelet;  // system:node:<name>
    client::Client& proxy;    // system:kube-proxy: reads Services, EndpointSlices and Nodes
    client::Client& dns;      // the same rights
    client::Client& gateway;  // on an agent, only what the operator grants to the node
  };
  Worker(rt::Loop& loop, rt::Clock& clock, rt::Random& random, rt::BlockingPool& pool, Clients clients,
         WorkerOptions options);
  ~Worker();

  // A node that cannot start says why, in the log and in the API, and is tried again: what else the process
  // does goes on. An error is one of the settings', and only where the process does nothing else.
  rt::Task<Result<void>> start();
  rt::Task<> stop();
  bool runs() const { return works_; }
  // Where the kubelet's metrics are, for those who look after its certificates.
  MetricSet& kubelet_metrics() { return kubelet_metrics_; }
  // Where this machine can connect to its kubelet.
  std::string kubelet_address() const;
  rt::Task<Result<UniqueFd>> connect_api_server();
  // For a renewed certificate.
  Result<void> set_identity(net::TlsIdentity identity, pki::KeyPair client_certificate);

 private:
  rt::Task<Result<void>> start_parts();
  proxy::ProxyOptions proxy_options(const ProxyAddresses& doors);
  rt::Task<> tell_other_addresses();
  mirror::MirrorOptions mirror_options();
  rt::Task<> stop_parts();
  rt::Task<> drop_parts();
  rt::Task<> start_again();
  void start_gateway();
  rt::Task<> start_gateway_later();
  rt::Task<> give_up(Error why);
  rt::Task<> look_after();
  void keep_name() const;

  rt::Loop& loop_;
  rt::Clock& clock_;
  rt::Random& random_;
  rt::BlockingPool& pool_;
  MetricSet kubelet_metrics_, proxy_metrics_;
  const std::unique_ptr<client::Client> kubelet_client_, proxy_client_;  // those of clients_, measured
  Clients clients_;
  WorkerOptions options_;
  history::Keeper history_;
  HostWatcher host_;
  PortTable ports_;
  BlockedPorts blocked_ports_;
  std::optional<std::string> other_addresses_;  // as the Node has them; absent until it is known
  runtime::NodeRuntime runtime_;
  std::unique_ptr<kubelet::Kubelet> kubelet_;
  std::unique_ptr<proxy::Proxy> proxy_;
  std::unique_ptr<dns::Dns> dns_;
  std::unique_ptr<networkpolicy::NetworkPolicies> network_policies_;  // nullptr: not enforced here
  std::unique_ptr<gateway::Gateway> gateway_;  // or a relay; it outlives restarts of the parts above
  std::unique_ptr<mirror::Mirrors> mirrors_;   // it outlives them too
  ProxyDoors proxy_doors_;
  upgrade::NodeUpgrade upgrade_;
  std::string failure_;  // the last one
  std::string kubelet_address_ = "0.0.0.0";
  bool works_ = false;
  rt::Group tasks_;
};

}  // namespace mk::node
