#pragma once

#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "mk/base/ip.h"
#include "mk/base/ip_span.h"
#include "mk/base/metrics.h"
#include "mk/client/client.h"
#include "mk/pki/certificate.h"
#include "mk/rt/clock.h"
#include "mk/rt/loop.h"
#include "mk/rt/random.h"

namespace mk::controller {

// Of HorizontalPodAutoscalers, where they do not say otherwise themselves.
struct AutoscalerOptions {
  rt::Duration every = std::chrono::seconds(15);
  rt::Duration down_window = std::chrono::minutes(5);  // of recommendations, before it scales down
  double tolerance = 0.1;                              // around the target, within which nothing changes
  rt::Duration cpu_initialization = std::chrono::minutes(5);  // of a pod whose processor use may mislead
  rt::Duration readiness_delay = std::chrono::seconds(30);  // within which a pod that is not ready never was
};

// How fast unhealthy nodes lose their pods; kube-controller-manager's defaults.
struct NodeEvictionOptions {
  double rate = 0.1;                       // nodes per second, in each zone
  double secondary_rate = 0.01;            // in a large zone that is unhealthy
  double unhealthy_zone_threshold = 0.55;  // the share of nodes that are not Ready
  int large_zone_threshold = 50;           // nodes; an unhealthy zone that has no more evicts nothing
};

// A GET of a path with its query from an aggregated API server; nullopt: no APIService claims the path.
using AggregatedGet = std::function<rt::Task<Result<std::optional<api::Json>>>(std::string target)>;

// One controller's access to aggregated API servers.
struct AggregatedAccess {
  AggregatedGet get;
  client::Client* objects = nullptr;  // its lists and watches may have only metadata
};

struct ManagerOptions {
  std::vector<IpRange> cluster_cidr = ip_ranges("10.42.0.0/16");  // one of each family that pods have
  std::vector<IpRange> service_cidr = ip_ranges("10.43.0.0/16");
  std::string cluster_domain = "cluster.local";
  std::array<int, 2> node_cidr_masks{24, 64};  // of the pieces that nodes get, by family
  int node_mask(IpFamily family) const { return node_cidr_masks.at(static_cast<std::size_t>(family)); }
  std::string ca_pem;      // published as kube-root-ca.crt in every namespace
  pki::KeyPair ca;         // signs CertificateSigningRequests of Kubernetes' own signers; empty: nobody does
  bool service_lb = true;  // Services of type LoadBalancer get addresses; false: what they got is taken back
  std::vector<IpSpan> load_balancer_pool;  // where these are from; empty: the nodes' own
  bool has_foreign_proxy = false;          // it serves only the addresses in the status of a load balancer
  int node_dns_port = 0;     // where all nodes answer for the Service kube-dns; 0: only to their own pods
  bool cis_profile = false;  // namespaces get the CIS benchmark's defaults
  bool helm_charts = true;   // HelmChart objects are installed, as k3s does it
  bool cron_jobs = true;     // false: none starts a Job
  std::string helm_job_image, system_default_registry;  // "": the built-in image; docker.io
  std::string api_address = "127.0.0.1";                // at which a server's machine reaches its API
  int api_port = 6443;
  bool local_storage = true;  // the StorageClass local-path is made; false: removed
  rt::Duration node_monitor_grace =
      std::chrono::seconds(50);   // without a lease renewal: Ready becomes Unknown
  int finished_pods_max = 12500;  // the oldest go beyond that
  rt::Duration certificates_last =
      std::chrono::hours(24 * 365);  // and no longer, whatever a request asks for
  AutoscalerOptions autoscaler;
  AggregatedGet get_metrics;  // custom and external metrics, with the autoscaler's identity
  // By a controller's name. Only make_manager() calls it. Empty: aggregated APIs are left out.
  std::function<AggregatedAccess(const std::string& controller)> aggregated_access;
  NodeEvictionOptions node_eviction;
  // Whether the leader's quorum needs another machine. The controllers' thread calls it.
  std::function<bool()> has_other_voters = [] { return false; };
  MetricSet* metrics = nullptr;  // where the queues are counted; outlives the manager
};

// "node-monitor-grace-period=20s": Kubernetes' flags of kube-controller-manager, where they mean something
// here. Others are named in the log. kInvalid names the flag whose value cannot be read, or that does not fit
// the cluster_cidr that is in `out`.
Result<void> read_arguments(const std::vector<std::string>& arguments, ManagerOptions& out);

// All controllers, each with its own queue, on one loop; they share informers. One process at a time
// runs them (the server that leads; a single server always does).
class Manager {
 public:
  virtual ~Manager() = default;
  virtual rt::Task<> start() = 0;  // returns when every informer has synced
  virtual rt::Task<> stop() = 0;
};

// `client_for(name)` gives the client that acts as system:serviceaccount:kube-system:<name>, as Kubernetes'
// controllers do, so that RBAC applies to them too; the clients must outlive the manager. The shared
// informers ask for the name "kube-controller-manager": the user system:kube-controller-manager itself. Only
// make_manager() calls it.
using ClientFor = std::function<client::Client&(const std::string& controller)>;
std::unique_ptr<Manager> make_manager(rt::Loop& loop, rt::Clock& clock, rt::Random& random,
                                      ClientFor client_for, ManagerOptions options);

}  // namespace mk::controller
