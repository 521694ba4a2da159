#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "mk/api/list_limits.h"
#include "mk/apiserver/access.h"
#include "mk/apiserver/operations.h"
#include "mk/apiserver/servers.h"
#include "mk/base/ip.h"
#include "mk/base/metrics.h"
#include "mk/base/process_memory.h"
#include "mk/base/strings.h"
#include "mk/client/client.h"
#include "mk/net/client.h"
#include "mk/net/server.h"
#include "mk/pki/certificate.h"
#include "mk/rt/clock.h"
#include "mk/rt/loop.h"
#include "mk/store/store.h"

namespace mk::apiserver {

// What those who join must know. May change while the server runs.
struct JoinTokens {
  bool known = true;   // false: it is being read from the store, and who joins is told to come again
  std::string agent;   // gives a node
  std::string server;  // gives everything
};

// Whom a server trusts and what it shows. May change while the server runs.
struct Certificates {
  net::TlsIdentity identity;  // serving certificate; CAs of client certificates
  pki::KeyPair ca;            // the cluster's; signs joining nodes' certificates, serving and client ones
  std::vector<std::string> older_cas;  // the cluster's earlier ones that still count
  pki::KeyPair kubelet_client;         // how this server shows itself to kubelets

  // The cluster's CAs, the present one first.
  std::string trusted() const { return ca.certificate_pem + join(older_cas, ""); }
};

struct ServerOptions : Certificates {
  std::string bind_address = "0.0.0.0";
  int port = 6443;
  std::string advertise_address;  // how others reach this server: endpoints of the kubernetes Service
  // One of each family that pods and Services have; the first is that of what says nothing.
  std::vector<IpRange> cluster_cidr = ip_ranges("10.42.0.0/16"), service_cidr = ip_ranges("10.43.0.0/16");
  std::vector<std::string> cluster_dns{"10.43.0.10"};
  bool creates_dns_service = true;
  std::string cluster_domain = "cluster.local";
  std::map<std::string, std::string> agent_settings;  // published as labels of the API's EndpointSlice
  int node_port_first = 30000, node_port_last = 32767;
  std::string version;                        // "v1.37.3+mk.1"
  std::size_t memory_limit = 1 << 30;         // bytes, for the whole process
  std::shared_ptr<MemoryMeter> memory_meter;  // nullptr: buffers are bounded, but no load is shed
  api::ListLimits list_limits;
  AuditOptions audit;
  AccessOptions access;
  std::function<Result<AccessOptions>()> read_access;  // anew, when its files have changed; none: never

  // If it is set, its warnings follow the server's own for each object that is written.
  std::function<std::vector<std::string>(const api::Object&)> extra_warnings;
  // If it is set, it selects the clients that get 404 for a default object that they may replace.
  std::function<bool(std::string_view field_manager)> hides_placeholders_from;
  bool is_copy = false;  // The store's Nodes may be the machines of the original cluster.

  std::vector<std::string> service_account_keys;  // PEM; the first signs
  std::string sealing_secret;  // the same on all servers; seals the keys that the API keeps in Secrets
  std::string static_dir;      // served to everybody as /static/; "": none
  // The clients of client_as() work by then. An error ends the start. It may be empty.
  std::function<rt::Task<Result<void>>()> before_listening;
  std::function<rt::Task<>()> before_ready;  // The API works by then, but /readyz fails. It may be empty.
  // These users are revoked, although the store does not say so yet. They are not authenticated, and no
  // machine joins while there are any. The set outlives the server.
  const std::set<std::string>* suspended_users = nullptr;
  const JoinTokens* join_tokens = nullptr;  // outlives the server
  Servers* servers = nullptr;               // beside this one; none: it stays alone
  Operations operations;
  net::Handler console;  // answers what is below /console/, for everybody; none: there is no such path
};

using SecretHandler = std::function<void(const api::Object& secret)>;

// The API server: everything goes through it. Owns caches, registry, admission, authentication and
// authorization.
class ApiServer {
 public:
  virtual ~ApiServer() = default;
  // Reads the store, writes what every cluster has (namespaces, default roles, the kubernetes Service) and
  // listens: before that if the cluster is not new. Errors are for the person who started mk.
  virtual rt::Task<Result<void>> start() = 0;
  virtual rt::Task<> stop() = 0;
  // The port in use.
  virtual int port() const = 0;
  // New connections see them. Open connections end if their client's CA is no longer trusted.
  virtual Result<void> set_certificates(Certificates certificates) = 0;
  virtual void set_advertise_address(std::string address) = 0;
  // As ServerOptions::service_account_keys. Watches end if a key is withdrawn, so that clients authenticate
  // again.
  virtual void set_service_account_keys(std::vector<std::string> keys) = 0;
  // The Secrets of kube-system, as this server has them now.
  virtual api::Objects system_secrets() = 0;
  // Calls the handler after each change of one of them, and before the writer gets its response.
  virtual void on_system_secret(SecretHandler call) = 0;
  // The in-process way in for parts of mk, as that user; lives as long as the server. After start().
  virtual client::Client& client_as(const std::string& user, const std::vector<std::string>& groups) = 0;
  // The same for the objects of aggregated API servers. Lists and watches may have only their metadata.
  virtual client::Client& aggregated_client_as(const std::string& user,
                                               const std::vector<std::string>& groups) = 0;
  // An in-process GET from an aggregated API server, authorized and audited as that user's request. `target`
  // is a path with its query; nullopt: no APIService claims it. After start().
  virtual rt::Task<Result<std::optional<api::Json>>> get_aggregated(const std::string& user,
                                                                    const std::vector<std::string>& groups,
                                                                    std::string target) = 0;
  // The client for a node's kubelet, with this server's identity. It lives as long as the server. After
  // start().
  virtual Result<net::HttpClient*> kubelet_of(const std::string& node) = 0;
  // The kubelet of this node runs in this process, and `dial` returns a socket to it that needs no TLS. After
  // start().
  virtual void set_own_kubelet(std::string node, net::Dial dial) = 0;
  // Shown by `kubectl get componentstatuses`: "" when healthy, else what is wrong. "etcd-0" is a check of
  // /livez and /readyz too.
  virtual void add_component(std::string name, std::function<std::string()> check) = 0;
  // More of /metrics, in Prometheus' text format; asked each time.
  virtual void add_metrics(std::function<std::string()> source) = 0;
  // A port of its own for a component that runs beside this server: health for everybody, and /metrics for
  // whom this server's own are for. The metrics outlive the server.
  virtual Result<void> listen_for(const MetricSet& component, const std::string& address, int port) = 0;
};

std::unique_ptr<ApiServer> make_api_server(rt::Loop& loop, rt::Clock& clock, store::Store& store,
                                           ServerOptions options);

}  // namespace mk::apiserver
