#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "mk/instance/data_directory.h"

namespace mk::instance {

// A bucket for snapshots, by its flags (--s3-...).
struct S3Settings {
  bool on = false;
  std::string endpoint = "s3.amazonaws.com", endpoint_ca;  // host[:port]; file of the CA that signed it
  std::string bucket, folder, region = "us-east-1";
  std::string access_key, secret_key, session_token;
  std::string bucket_lookup_type = "auto";
  std::string retention;  // a number; "": that of the local folder
  std::string config_secret;
  std::string ca_pem;            // from the config Secret; it has no flag
  bool insecure = false;         // plain HTTP
  bool skip_ssl_verify = false;  // HTTPS with whatever certificate

  bool uses_secret() const { return on && bucket.empty() && !config_secret.empty(); }
};

// The values of the settings of `mk server` and `mk agent`, with their defaults. settings.cc declares them.
struct Options {
  std::string config_file = "/etc/mk/config.yaml";
  bool help = false;
  std::string data_dir = "/var/lib/mk";
  DataDirectory paths() const { return DataDirectory(data_dir); }

  // server
  std::string bind_address = "0.0.0.0";
  int https_listen_port = 6443;
  std::string advertise_address;  // "": the node's address
  std::string virtual_ip;         // "": the API has none
  std::vector<std::string> tls_san;
  std::string write_kubeconfig = "/etc/mk/mk.yaml";
  std::string write_kubeconfig_mode = "600";
  std::string write_kubeconfig_group;        // "": that of who runs mk
  std::string write_kubeconfig_name = "mk";  // of the cluster, user and context in it
  std::string site_name;                     // "": the node's name
  std::string mdns = "auto";                 // or "on", "off"
  bool disable_agent = false;
  bool rootless = false;
  std::string
      host_bind_address;  // of a rootless server: bind_address if it was given, which concerns the host
  bool witness = false;   // only a voter of the store; implies disable_agent
  bool disable_scheduler = false;
  std::size_t memory_limit = 0;   // bytes; 0: that of the cgroup or the machine
  std::string memory_limit_text;  // as given
  std::vector<std::string> list_limit;
  bool console = false;                  // pages for browsers at /console/ of the API
  bool disable_helm_controller = false;  // HelmChart objects are left to somebody else
  std::string helm_job_image;            // "": the built-in one, from system_default_registry
  std::string system_default_registry;   // "": docker.io
  bool disable_kube_proxy = false;       // another program implements Services
  bool flannel_external_ip = false;      // nodes reach each other at their external addresses
  std::vector<std::string> disable;      // packaged components to leave out
  // One range of each family that pods and Services have; the first is that of what says nothing.
  std::vector<std::string> cluster_cidr{"10.42.0.0/16"}, service_cidr{"10.43.0.0/16"};
  std::vector<std::string> cluster_dns;  // empty: the tenth address of each service_cidr
  std::string cluster_domain = "cluster.local";
  std::string service_node_port_range = "30000-32767";
  std::vector<std::string> load_balancer_pool;  // empty: load balancers have the nodes' addresses
  std::string token;                            // "": made at the first start
  std::string agent_token;                      // "": made at the first start
  std::string token_file, agent_token_file;
  // kube-apiserver's flags of the same names
  std::string audit_log_path, audit_policy_file;
  int audit_log_maxsize = 100, audit_log_maxbackup = 10, audit_log_maxage = 30;
  std::vector<std::string> kube_apiserver_arg;  // "oidc-client-id=mk": Kubernetes' kube-apiserver flags
  std::vector<std::string> kube_controller_manager_arg, kube_scheduler_arg;  // of the others, in the same way
  int peer_port = 2380;  // where the servers of a cluster speak to each other; closed while there is one

  // snapshots of the cluster's state (mk/snapshots/snapshots.h)
  bool auto_restore = false;                // accept the loss when a damaged store cannot be repaired
  bool disable_snapshots = false;           // the scheduled ones
  std::string snapshot_name = "scheduled";  // the kind of those
  std::string snapshot_schedule_cron = "0 */12 * * *";
  std::string snapshot_dir;  // "": <data_dir>/server/snapshots
  int snapshot_retention = 5;
  bool snapshot_compress = false;
  S3Settings s3;
  // backups of the whole site (mk/backup/service.h)
  std::vector<std::string> backup_destinations;
  std::string backup_schedule_cron = "0 */12 * * *";
  std::string backup_password_file, backup_ssh_config;
  int backup_retention_weekly = 8, backup_retention_monthly = 12;
  int backup_retention = 30, backup_pause_seconds = 10, backup_bandwidth = 0;
  int backup_namespace_seconds = 2 * 3600, backup_node_seconds = 6 * 3600, backup_memory = 0;
  // manifests (src/node/server_manifests.h)
  std::string site_values_file = "/etc/mk/site.env";
  std::string source_url, source_folder, source_key_file, source_window;
  int source_poll_seconds = 300;
  // alerts (mk/alerts/service.h)
  std::vector<std::string> alert_receivers;
  std::string alert_heartbeat_url;
  bool alert_container_output = false;
  // Encryption of objects at rest, from the first start on; later it is switched by `mk secrets-encrypt`.
  bool secrets_encryption = false;
  std::vector<std::string> secrets_encryption_resources{"secrets"};
  // Instead of running: this server becomes the only one of its cluster, with what it has or with a snapshot.
  bool cluster_reset = false, cluster_reset_accept_losses = false;
  std::string cluster_reset_restore_path;  // a file, or a snapshot's name

  // agent (and the node inside a server)
  std::string join;                  // URL of a server
  std::string node_name;             // "": the host's name
  std::vector<std::string> node_ip;  // empty: the addresses of flannel_iface
  std::string flannel_iface;         // "": the default routes' interfaces
  std::vector<std::string> node_external_ip, node_internal_dns, node_external_dns;
  std::vector<std::string> node_label, node_taint;
  std::string root_cgroup;
  std::vector<std::string> runtime_handler;  // "handler=/path/of/an/oci-runtime"
  std::string default_runtime;               // the handler of pods without a RuntimeClass
  bool nonroot_devices = false;              // devices belong to the container's user and group
  std::vector<std::string> device;           // devices that this node offers as resources
  bool prefer_bundled_bin = false;           // mk/node/own_programs.h
  bool selinux = false;                      // containers run under the host's container policy
  bool embedded_registry = false;
  std::string offline_state = "auto";  // or "all", "no-secrets", "none"
  std::string flannel_backend = "vxlan";
  std::string private_registry = "/etc/mk/registries.yaml";
  bool disable_default_registry_endpoint = false;
  std::string resolv_conf = "/etc/resolv.conf";
  std::string volume_trash_retention = "7d";
  std::string default_local_storage_path;  // of local-path volumes; "": <data_dir>/storage
  std::string storage_path() const {
    return default_local_storage_path.empty() ? paths().local_volumes() : default_local_storage_path;
  }
  std::string pod_log_dir;  // "": /var/log/pods, or below data_dir if that is not the default
  int kubelet_port = 10250;
  int heartbeat_seconds = 10;
  int shutdown_seconds = 80;                   // service managers kill what is left after 90
  std::string gateway = "auto";                // or "full", "relay", "off"
  std::vector<std::string> routed_networks;    // ranges and addresses that may route to pods and Services
  std::vector<std::string> publish_addresses;  // addresses, ranges and interfaces; empty: all
  bool disable_network_policy = false;
  std::vector<std::string> kube_proxy_arg;  // "metrics-bind-address=0.0.0.0": Kubernetes' kube-proxy flags
  std::vector<std::string> kubelet_arg;  // "eviction-hard=memory.available<200Mi": Kubernetes' kubelet flags
  // These three are added to kubelet_arg.
  std::string credential_provider_config, credential_provider_dir;
  bool protect_kernel_defaults = false;

  std::string profile;  // "" or "cis"
  bool cis() const { return profile == "cis"; }
  std::string unapplied_protections;  // settings that ask for protection and are not in force, one to a line
  bool is_copy = false;               // of a cluster that still runs (cluster_copy.h)
  // Only `mk run` sets these three. A throwaway server changes nothing outside its data directory.
  bool is_throwaway = false, is_api_only = false;
  int simulated_nodes = 0;
  bool debug = false;
  std::vector<std::string> given;  // the flags that somebody set, by name: what others say is a default
};

// Has `--disable` this component of k3s' list ("local-storage") in it?
bool is_disabled(const Options& options, std::string_view component);

}  // namespace mk::instance
