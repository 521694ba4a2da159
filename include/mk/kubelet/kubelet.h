#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "mk/base/metrics.h"
#include "mk/client/client.h"
#include "mk/net/server.h"
#include "mk/restic/restic.h"
#include "mk/rt/random.h"
#include "mk/runtime/node_runtime.h"
#include "mk/volumes/trash.h"

namespace mk::history {
class Keeper;
}

namespace mk::kubelet {

struct KubeletOptions {
  std::string node_name, hostname;
  std::vector<std::string> node_ips;  // one of each family, the cluster's first one first
  std::vector<std::pair<std::string, std::string>>
      more_addresses;     // of the Node: {"ExternalIP", "203.0.113.7"}
  std::string data_dir;   // "/var/lib/mk/agent": pods/<uid>/volumes ...
  std::string shown_dir;  // where plugins expect data_dir ("/var/lib/kubelet"); "": there
  std::function<void(const api::Object& node)> see_node;  // hears how the API has this node; may be none
  // Hears of each change of a pod that the API binds to this node; may be none.
  std::function<void(const api::Object& before, const api::Object& after)> see_pod;
  std::string log_dir = "/var/log/pods";
  std::string log_links;          // folder of links for log collectors ("/var/log/containers"); "": none
  std::string local_path_folder;  // of local-path volumes: a directory each; "": this node keeps none
  // The other directories of mk that `mk status --disk` measures. They need not exist.
  struct OtherDirectories {
    std::string data, store, snapshots, pushed_images;
  } other_directories;
  std::string root_cgroup;
  std::vector<std::string> cluster_dns;  // "10.43.0.10"
  std::string cluster_domain = "cluster.local";
  std::vector<IpRange> cluster_cidr, service_cidr;  // of each family
  std::vector<std::string> node_labels;             // "key=value"
  std::vector<std::string> node_taints;             // "key=value:Effect"
  std::vector<std::string> devices;                 // the setting `device`
  int max_pods = 110;
  std::string resolv_conf = "/etc/resolv.conf";  // what pods with the node's DNS get
  std::string static_pods_dir;                   // "": none
  std::string cri_socket;                        // for crictl; "": none
  // Kubernetes' kubelet flags, "eviction-hard=memory.available<200Mi"; src/kubelet/settings/settings.h says
  // which.
  std::vector<std::string> arguments;
  std::string unapplied_protections;  // published as an annotation of the node
  std::string bind_address = "0.0.0.0";
  int port = 10250;  // of the kubelet's own API
  net::TlsIdentity
      identity;             // serving certificate, and the CA that signs the API server's client certificate
  std::string version;      // "v1.37.3+mk.1"
  std::string pod_network;  // kHostGateway, kWireGuard, or "": VXLAN to all other nodes
  bool uses_external_ips = false;        // --flannel-external-ip
  bool has_foreign_proxy = false;        // another program implements Services
  std::vector<IpRange> routed_networks;  // may route to pods and Services
  bool share_images = false;             // with other nodes, in both directions
  pki::KeyPair client_certificate;       // this node's, for that
  // The URLs of the API servers, the one in use first. Without this function the node runs no pushed image.
  std::function<std::vector<std::string>()> server_urls;
  bool always_pulls_images = false;  // the servers have enabled the admission plugin AlwaysPullImages
  int heartbeat_seconds = 10;        // between renewals of the node's Lease
  bool on_server = false;            // the node shares its host with the control plane
  // On a server: whether its store refuses new objects for lack of room. Blocking.
  std::function<bool()> is_store_full = [] { return false; };
  // For each new pod that has addresses of its own, before anything runs in it. An error keeps it from
  // starting.
  std::function<rt::Task<Result<void>>(api::Object pod, std::vector<std::string> addresses)> admit_to_network;
  // Only on a copy of a cluster, for each pod before its volumes. An error keeps it waiting. Blocking.
  std::function<Result<void>(const api::Object& pod)> admit_to_copy;
  // Runs once the runtime has adopted the sandboxes of an earlier mk, and before any pod starts.
  std::function<rt::Task<>()> after_adoption;
  // True while the list of pods comes from the node's disk and no server has confirmed it.
  std::function<bool()> offline = [] { return false; };
  std::vector<std::string> saved_pod_ips;  // the addresses of the pods in that list
  // On a server: a repository of its backup destination, by name and without its password. Blocking.
  std::function<Result<restic::Repository>(const std::string& destination, const std::string& name)>
      backup_repository;
  // Returns when a mirrored volume is mounted at its path, where it stays while `hold` exists.
  std::function<rt::Task<Result<void>>(api::Object volume, std::shared_ptr<void>& hold)> open_mirrored;
  MetricSet* metrics = nullptr;  // shown beside the kubelet's own, and where it counts; outlives the kubelet
  history::Keeper* history = nullptr;  // outlives the kubelet; nullptr: nothing is recorded
  std::int64_t trash_retention = volumes::kDefaultRetention;  // in seconds
  std::function<void(std::string)> notify_trash;              // The kubelet sets it.
};

volumes::Trash trash_of(const KubeletOptions& options);

// One node's agent: watches the pods bound to it and makes the node run exactly those.
class Kubelet {
 public:
  virtual ~Kubelet() = default;
  // Registers the node (or takes it over), adopts what runs, serves the kubelet API, then works until stop().
  virtual rt::Task<Result<void>> start() = 0;
  // Leaves the containers running (crash-only: the next start adopts them).
  virtual rt::Task<> stop() = 0;
  // Stops every pod of this node and removes what they leave: for `--down`, not for restarts.
  virtual rt::Task<> drain() = 0;
  // Ends a pod at once, with the phase Failed. A uid that the node does not have is ignored.
  virtual void evict(const std::string& uid, const std::string& message) = 0;
  // For a renewed certificate: new connections see it.
  virtual Result<void> set_identity(net::TlsIdentity identity, pki::KeyPair client_certificate) = 0;
  // Returns a socket for the API server of this process. It carries plain HTTP with all rights.
  virtual Result<UniqueFd> connect_api_server() = 0;
  virtual volumes::Trash trash() const = 0;
  // Stopped answering, or Ready as last written to the API.
  virtual bool node_ready() const = 0;
};

// `client` acts as system:node:<name>. All references must outlive the kubelet.
std::unique_ptr<Kubelet> make_kubelet(rt::Loop& loop, rt::Clock& clock, rt::Random& random,
                                      rt::BlockingPool& pool, client::Client& client,
                                      runtime::NodeRuntime& runtime, KubeletOptions options);

// Are its labels, taints and arguments well formed? kInvalid with the form that is wanted.
Result<void> check_options(const KubeletOptions& options);

// One message for each argument that asks for protection which is not in force. check_options() reports
// malformed arguments.
std::vector<std::string> unapplied_protections(const std::vector<std::string>& arguments);

// For a node whose kubelet cannot start: registers it if need be, and says why in its Ready condition.
rt::Task<Result<void>> report_failed_node(rt::Clock& clock, rt::BlockingPool& pool, client::Client& client,
                                          KubeletOptions options, std::string why);

}  // namespace mk::kubelet
