#include "mk/instance/settings.h"

#include <algorithm>
#include <set>

#include "manifest_settings.h"
#include "mk/api/encoding.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/podnetwork/pod_network.h"
#include "setting_checks.h"

// The declarations of all settings. The parser, --help, the manual's tables and the comparison of servers
// are derived from them.
namespace mk::instance {
namespace {

template <std::string Options::*kFile, std::string Options::*kToken>
Result<void> read_token_file(Options& options) {
  if (!(options.*kToken).empty() || (options.*kFile).empty()) return ok();
  MK_ASSIGN(const std::string text, read_file(options.*kFile));
  options.*kToken = trim(api::file_to_utf8(text).value_or(text));
  return ok();
}

// Each node chooses among the other backends by itself.
std::string shared_pod_network(const Options& options) {
  return options.flannel_backend == podnetwork::kNetworkPlugins ? options.flannel_backend : "vxlan";
}

std::string disabled_load_balancer(const Options& options) {
  return is_disabled(options, "servicelb") ? "servicelb" : "";
}

std::string disabled_storage(const Options& options) {
  return is_disabled(options, "local-storage") ? "local-storage" : "";
}

// Each server may write its audit log elsewhere.
template <Setting::List Options::*kArguments>
std::string shared_arguments(const Options& options) {
  Setting::List arguments = options.*kArguments;
  std::erase_if(arguments, [](const std::string& each) { return each.starts_with("audit-log-"); });
  std::sort(arguments.begin(), arguments.end());
  return join(arguments, " ");
}

std::vector<Setting> general_settings() {
  return {
      Setting("config", &Options::config_file, "config file; its keys are the names of these flags")
          .letter("-c")
          .as_in_k3s()
          .k3s_variable("K3S_CONFIG_FILE"),
      Setting("data-dir", &Options::data_dir, "directory for all state: cluster, images, volumes")
          .letter("-d")
          .as_in_k3s(),
      Setting("profile", &Options::profile,
              "cis: apply the settings of the CIS Kubernetes Benchmark; give it to every server and agent")
          .shared({"profile", Agreement::kAdvised}),
      Setting("debug", &Options::debug, "enable debug logging").as_in_k3s().k3s_variable("K3S_DEBUG"),
      Setting("help", &Options::help, "show this list").letter("-h"),
  };
}

std::vector<Setting> joining_settings() {
  return {
      Setting("join", &Options::join,
              "URL of a server of the cluster to join, for example https://10.0.0.5:6443")
          .letter("-s")
          .k3s_name("server")
          .k3s_variable("K3S_URL"),
      Setting("token", &Options::token,
              "join token: for agents the one that `mk token create` prints, for servers the content of "
              "server/server-token in another server's data-dir. The first server may choose it here "
              "(default: random)")
          .secret()
          .letter("-t")
          .as_in_k3s()
          .k3s_name("cluster-secret")
          .k3s_variable("K3S_TOKEN"),
      Setting("token-file", &Options::token_file, "file that holds the token")
          .as_in_k3s()
          .k3s_variable("K3S_TOKEN_FILE")
          .checked(read_token_file<&Options::token_file, &Options::token>),
  };
}

std::vector<Setting> node_settings() {
  return {
      Setting("node-name", &Options::node_name,
              "name of this node, unique in its cluster (default: the host's name)")
          .as_in_k3s()
          .k3s_variable("K3S_NODE_NAME"),
      Setting("node-ip", &Options::node_ip,
              "address of this node, or one of IPv4 and one of IPv6 (default: those of flannel-iface)")
          .letter("-i")
          .as_in_k3s(),
      Setting("flannel-iface", &Options::flannel_iface,
              "network interface by which other nodes reach this one, for example eth1 (default: that of the "
              "default route)")
          .as_in_k3s(),
      Setting("node-external-ip", &Options::node_external_ip, "external IP addresses of this node")
          .as_in_k3s(),
      Setting("node-internal-dns", &Options::node_internal_dns, "internal DNS names of this node")
          .as_in_k3s(),
      Setting("node-external-dns", &Options::node_external_dns, "external DNS names of this node")
          .as_in_k3s(),
      Setting("node-label", &Options::node_label,
              "labels that the node registers with, for example place=shop,disk=ssd")
          .as_in_k3s(),
      Setting("node-taint", &Options::node_taint,
              "taints that the node registers with, for example dedicated=db:NoSchedule")
          .as_in_k3s(),
      Setting("bind-address", &Options::bind_address,
              "the only address that the Kubernetes API, the kubelet and the ports between servers listen on")
          .as_in_k3s(),
      Setting("kubelet-port", &Options::kubelet_port,
              "port of the kubelet's API, which servers use for logs, exec and metrics"),
      Setting("heartbeat-seconds", &Options::heartbeat_seconds,
              "seconds between the node's heartbeats, 10 to 120; 120 suits a metered link")
          .checked(check_heartbeat),
      Setting("shutdown-seconds", &Options::shutdown_seconds,
              "seconds that all pods together get to end when the machine or mk's container shuts down")
          .checked(check_shutdown),
      Setting("gateway", &Options::gateway,
              "how the node serves Ingresses: full, relay (to the nodes with full) or off; auto is full on "
              "servers and relay on agents")
          .checked(check_gateway),
      Setting(
          "kubelet-arg", &Options::kubelet_arg,
          "flag of Kubernetes' kubelet as NAME=VALUE, for example max-pods=50; may be given several times")
          .repeated()
          .as_in_k3s(),
      Setting("kube-proxy-arg", &Options::kube_proxy_arg,
              "flag of Kubernetes' kube-proxy as NAME=VALUE: nodeport-addresses, metrics-bind-address or "
              "healthz-bind-address")
          .repeated()
          .as_in_k3s(),
      Setting("disable-network-policy", &Options::disable_network_policy,
              "enforce no NetworkPolicies on this node")
          .as_in_k3s(),
      Setting("protect-kernel-defaults", &Options::protect_kernel_defaults,
              "do not start the node unless the kernel has the settings that Kubernetes requires")
          .as_in_k3s(),
      Setting("flannel-backend", &Options::flannel_backend,
              "pod network backend: vxlan; host-gw, which routes directly to nodes on the same network; "
              "wireguard-native, which encrypts; or none, which leaves the pods' network to CNI plugins")
          .as_in_k3s()
          .shared({"podNetwork", Agreement::kRequired, shared_pod_network}),
      Setting("offline-state", &Options::offline_state,
              "what the node saves to start its pods without a server: all, no-secrets, none, or auto, which "
              "saves Secrets if the cluster permits it"),
      Setting("mdns", &Options::mdns,
              "announce .local names by multicast DNS: on, off, or auto, which follows the servers, and is "
              "on in a new cluster without the CIS profile")
          .checked(check_mdns),
      Setting("resolv-conf", &Options::resolv_conf, "resolv.conf file with the upstream DNS servers")
          .as_in_k3s()
          .k3s_variable("K3S_RESOLV_CONF"),
  };
}

std::vector<Setting> port_settings() {
  return {
      Setting("publish-addresses", &Options::publish_addresses,
              "the only addresses, CIDRs or interfaces at which this node publishes the gateway, Services, "
              "host ports and local names (default: all)")
          .checked(check_published),
      Setting(
          "routed-networks", &Options::routed_networks,
          "the CIDRs of other machines, such as a VPN's, that may reach all pods, Services and the cluster's "
          "DNS by a route through this node (default: none)")
          .checked(check_routed),
  };
}

std::vector<Setting> volume_settings() {
  return {
      Setting("default-local-storage-path", &Options::default_local_storage_path,
              "directory of local-path volumes (default: storage in data-dir)")
          .as_in_k3s(),
      Setting("volume-trash-retention", &Options::volume_trash_retention,
              "how long the node keeps the data of deleted volumes; 0 deletes it at once")
          .checked(check_trash_retention),
  };
}

std::vector<Setting> runtime_settings() {
  return {
      Setting("private-registry", &Options::private_registry,
              "file with mirrors and credentials of image registries")
          .as_in_k3s(),
      Setting("disable-default-registry-endpoint", &Options::disable_default_registry_endpoint,
              "pull only from the mirrors of a registry that has an entry in private-registry")
          .as_in_k3s(),
      Setting("embedded-registry", &Options::embedded_registry,
              "share images between nodes; agents follow the servers; compressed layers are also stored")
          .as_in_k3s()
          .shared({"embeddedRegistry", Agreement::kAdvised}),
      Setting("image-credential-provider-config", &Options::credential_provider_config,
              "configuration file of the image credential provider plugins")
          .as_in_k3s(),
      Setting("image-credential-provider-bin-dir", &Options::credential_provider_dir,
              "directory of the image credential provider plugins")
          .as_in_k3s(),
      Setting("runtime-handler", &Options::runtime_handler,
              "OCI runtime for the handler of a RuntimeClass, for example kata=/usr/bin/kata-runtime"),
      Setting("default-runtime", &Options::default_runtime,
              "runtime handler of pods that have no RuntimeClass, for example nvidia")
          .as_in_k3s(),
      Setting("nonroot-devices", &Options::nonroot_devices,
              "give a container's devices to the user and group of its security context")
          .as_in_k3s(),
      Setting("device", &Options::device,
              "device that pods can request as a resource, as `mk devices list` prints it; may be given "
              "several times")
          .repeated()
          .checked(check_devices),
      Setting("prefer-bundled-bin", &Options::prefer_bundled_bin,
              "use the crun and iptables that come with mk instead of this machine's runc and iptables")
          .as_in_k3s(),
      Setting("selinux", &Options::selinux, "run containers with SELinux labels; needs a container policy")
          .as_in_k3s()
          .k3s_variable("K3S_SELINUX"),
      Setting("rootless", &Options::rootless,
              "run a server and its pods as an ordinary user, in a user namespace")
          .as_in_k3s(),
      Setting("root-cgroup", &Options::root_cgroup, "cgroup that holds all pods of this node"),
  };
}

std::vector<Setting> listening_settings() {
  return {
      Setting("https-listen-port", &Options::https_listen_port, "port of the Kubernetes API")
          .as_in_k3s()
          .shared({"apiPort", Agreement::kAdvised}),
      Setting("advertise-address", &Options::advertise_address,
              "address at which other machines reach this server (default: node-ip)")
          .as_in_k3s(),
      Setting("peer-port", &Options::peer_port,
              "port between the servers of a cluster; closed while there is only one"),
      Setting("virtual-ip", &Options::virtual_ip,
              "free address of the servers' network at which one server at a time serves the API")
          .shared({"virtualIP", Agreement::kRequired}),
      Setting("tls-san", &Options::tls_san,
              "more host names and addresses for the API's certificate, for example k8s.shop.example")
          .as_in_k3s(),
      Setting("write-kubeconfig", &Options::write_kubeconfig,
              "file to write the administrator's kubeconfig to")
          .letter("-o")
          .as_in_k3s()
          .k3s_variable("K3S_KUBECONFIG_OUTPUT"),
      Setting("write-kubeconfig-mode", &Options::write_kubeconfig_mode, "file mode of that kubeconfig")
          .as_in_k3s()
          .k3s_variable("K3S_KUBECONFIG_MODE"),
      Setting("write-kubeconfig-group", &Options::write_kubeconfig_group,
              "group that may also read that kubeconfig")
          .as_in_k3s()
          .k3s_variable("K3S_KUBECONFIG_GROUP"),
      Setting("write-kubeconfig-name", &Options::write_kubeconfig_name,
              "name of the cluster, user and context in that kubeconfig"),
  };
}

std::vector<Setting> component_settings() {
  return {
      Setting("disable-agent", &Options::disable_agent,
              "run no pods on this server: it is a control plane only")
          .as_in_k3s(),
      Setting("witness", &Options::witness,
              "only vote for the quorum of two servers: run no API, controllers or node; needs --join"),
      Setting("disable-scheduler", &Options::disable_scheduler, "leave scheduling to a scheduler of your own")
          .as_in_k3s()
          .shared({"disableScheduler", Agreement::kAdvised}),
      Setting("memory-limit", &Options::memory_limit_text,
              "memory that the server's process may use, for example 512Mi; near it the API answers 429 "
              "(default: the limit of its cgroup, or the machine's memory)")
          .checked(parse_memory_limit),
      Setting(
          "list-limit", &Options::list_limit,
          "raise the limit of a list or map in API objects, for example PodSpec.volumes=2000; may be given "
          "several times")
          .repeated()
          .checked(check_list_limits),
      Setting("console", &Options::console,
              "serve the web console at /console/ of the Kubernetes API; users must sign in"),
      Setting("disable-helm-controller", &Options::disable_helm_controller, "install no HelmChart objects")
          .as_in_k3s()
          .shared({"disableHelmController", Agreement::kRequired}),
      Setting("helm-job-image", &Options::helm_job_image, "image of the Jobs that install HelmCharts")
          .as_in_k3s()
          .shared({"helmJobImage", Agreement::kAdvised}),
      Setting("system-default-registry", &Options::system_default_registry,
              "registry of the default image of those Jobs, instead of docker.io")
          .as_in_k3s()
          .k3s_variable("K3S_SYSTEM_DEFAULT_REGISTRY")
          .shared({"systemDefaultRegistry", Agreement::kAdvised}),
      Setting("disable-kube-proxy", &Options::disable_kube_proxy,
              "write no rules for Services on any node, because a network plugin implements them")
          .as_in_k3s()
          .shared({"disableKubeProxy", Agreement::kRequired}),
      Setting("disable", &Options::disable,
              "packaged components to leave out: coredns, gateway, local-storage, servicelb")
          .as_in_k3s()
          .k3s_name("no-deploy")
          .shared({"disabledLoadBalancer", Agreement::kRequired, disabled_load_balancer})
          .shared({"disabledStorage", Agreement::kAdvised, disabled_storage}),
  };
}

std::vector<Setting> network_settings() {
  return {
      Setting("cluster-cidr", &Options::cluster_cidr,
              "address range of pods; for IPv4 and IPv6 one of each, for example 10.42.0.0/16,fd42::/56")
          .as_in_k3s()
          .shared({"clusterCIDR", Agreement::kFixed}),
      Setting("service-cidr", &Options::service_cidr,
              "address range of Services, of the same families; the first range is the default")
          .as_in_k3s()
          .shared({"serviceCIDR", Agreement::kFixed}),
      Setting("cluster-dns", &Options::cluster_dns,
              "addresses of the cluster's DNS server (default: the tenth of each range in service-cidr)")
          .as_in_k3s()
          .shared({"clusterDNS", Agreement::kFixed}),
      Setting("cluster-domain", &Options::cluster_domain, "DNS domain of the cluster")
          .as_in_k3s()
          .shared({"clusterDomain", Agreement::kFixed}),
      Setting("flannel-external-ip", &Options::flannel_external_ip,
              "send pod traffic to the node-external-ip of other nodes, for nodes in different networks")
          .as_in_k3s()
          .shared({"flannelExternalIP", Agreement::kRequired}),
      Setting("service-node-port-range", &Options::service_node_port_range, "port range of NodePort Services")
          .as_in_k3s()
          .shared({"serviceNodePortRange", Agreement::kAdopted}),
      Setting(
          "load-balancer-pool", &Options::load_balancer_pool,
          "free addresses of the nodes' network for Services of type LoadBalancer, for example "
          "192.168.1.240-192.168.1.250 or fd00::f0/124; by default these Services use the nodes' addresses")
          .shared({"loadBalancerPool", Agreement::kRequired}),
  };
}

std::vector<Setting> security_settings() {
  return {
      Setting("agent-token", &Options::agent_token,
              "token that agents join this cluster with (default: random)")
          .secret()
          .as_in_k3s()
          .k3s_variable("K3S_AGENT_TOKEN"),
      Setting("agent-token-file", &Options::agent_token_file, "file that holds the agents' token")
          .as_in_k3s()
          .k3s_variable("K3S_AGENT_TOKEN_FILE")
          .checked(read_token_file<&Options::agent_token_file, &Options::agent_token>),
      Setting("secrets-encryption", &Options::secrets_encryption,
              "encrypt Secrets on disk from the first start on; later `mk secrets-encrypt` switches it")
          .as_in_k3s(),
      Setting("secrets-encryption-resources", &Options::secrets_encryption_resources,
              "resources to encrypt, for example secrets,configmaps"),
      Setting("kube-apiserver-arg", &Options::kube_apiserver_arg,
              "flag of Kubernetes' kube-apiserver as NAME=VALUE, for example oidc-client-id=mk; may be given "
              "several times")
          .repeated()
          .as_in_k3s()
          .shared(
              {"apiServerArguments", Agreement::kAdvised, shared_arguments<&Options::kube_apiserver_arg>}),
      Setting("kube-controller-manager-arg", &Options::kube_controller_manager_arg,
              "flag of Kubernetes' kube-controller-manager as NAME=VALUE, for example "
              "node-monitor-grace-period=20s")
          .repeated()
          .as_in_k3s()
          .k3s_name("kube-controller-arg")
          .shared({"controllerManagerArguments", Agreement::kAdvised,
                   shared_arguments<&Options::kube_controller_manager_arg>}),
      Setting("kube-scheduler-arg", &Options::kube_scheduler_arg,
              "flag of Kubernetes' kube-scheduler as NAME=VALUE: bind-address; others are reported and have "
              "no effect")
          .repeated()
          .as_in_k3s(),
  };
}

std::vector<Setting> audit_settings() {
  return {
      Setting("audit-log-path", &Options::audit_log_path,
              "file for the audit log of API requests; - is standard output"),
      Setting(
          "audit-policy-file", &Options::audit_policy_file,
          "file with the audit policy (audit.k8s.io/v1): which requests are logged, and how much of them"),
      Setting("audit-log-maxsize", &Options::audit_log_maxsize,
              "size of an audit log file in megabytes before it is rotated"),
      Setting("audit-log-maxbackup", &Options::audit_log_maxbackup,
              "number of old audit log files to keep; 0 keeps all"),
      Setting("audit-log-maxage", &Options::audit_log_maxage,
              "days to keep old audit log files; 0 keeps them for ever"),
  };
}

std::vector<Setting> snapshot_settings() {
  return {
      Setting("auto-restore", &Options::auto_restore,
              "continue with the newest intact data when a damaged store cannot be repaired without loss"),
      Setting("disable-snapshots", &Options::disable_snapshots, "disable scheduled snapshots")
          .k3s_name("etcd-disable-snapshots"),
      Setting("snapshot-name", &Options::snapshot_name, "name prefix (kind) of scheduled snapshots")
          .k3s_name("etcd-snapshot-name"),
      Setting("snapshot-schedule-cron", &Options::snapshot_schedule_cron, "cron schedule of snapshots")
          .k3s_name("etcd-snapshot-schedule-cron"),
      Setting("snapshot-dir", &Options::snapshot_dir,
              "directory of snapshots (default: server/snapshots in data-dir)")
          .k3s_name("etcd-snapshot-dir"),
      Setting("snapshot-retention", &Options::snapshot_retention,
              "number of snapshots of each kind to keep; 0 keeps all")
          .k3s_name("etcd-snapshot-retention"),
      Setting("snapshot-compress", &Options::snapshot_compress,
              "compress snapshots: smaller files, more CPU time")
          .k3s_name("etcd-snapshot-compress"),
  };
}

std::vector<Setting> backup_settings() {
  return {
      Setting("backup-destination", &Options::backup_destinations,
              "turns on backups of the cluster, its volumes and its imported images: a directory, "
              "sftp://USER@HOST/PATH or s3://BUCKET/FOLDER; repeat it for several")
          .repeated()
          .checked([](Options& options) -> Result<void> {
            // The install script appends its destination, which another file may name too.
            std::set<std::string> seen{""};
            std::erase_if(options.backup_destinations,
                          [&seen](const std::string& each) { return !seen.insert(each).second; });
            return ok();
          }),
      Setting("backup-schedule-cron", &Options::backup_schedule_cron,
              "cron schedule of backups; empty: only on request"),
      Setting("backup-retention", &Options::backup_retention,
              "number of newest backups to keep; 0 keeps all"),
      Setting("backup-retention-weekly", &Options::backup_retention_weekly,
              "number of weeks whose last backup is kept too; 0 keeps none"),
      Setting("backup-retention-monthly", &Options::backup_retention_monthly,
              "number of months whose last backup is kept too; 0 keeps none"),
      Setting("backup-password-file", &Options::backup_password_file,
              "file with the password of the backups (default: the one that `mk backup password` prints)"),
      Setting("backup-pause-seconds", &Options::backup_pause_seconds,
              "longest pause of a pod for a consistent backup; 0 pauses no pod"),
      Setting("backup-namespace-seconds", &Options::backup_namespace_seconds,
              "time in one backup for a namespace's volumes on one node; 0 is unlimited"),
      Setting("backup-node-seconds", &Options::backup_node_seconds,
              "time in one backup for all data of a node; 0 is unlimited"),
      Setting("backup-memory", &Options::backup_memory,
              "MiB that a node may use to save one volume; 0 is half of the node's memory"),
      Setting("backup-bandwidth", &Options::backup_bandwidth,
              "KiB per second for backups and restores; 0 is unlimited"),
      Setting("backup-ssh-config", &Options::backup_ssh_config,
              "ssh_config file for an SFTP destination (default: root's)"),
  };
}

std::vector<Setting> alert_settings() {
  return {
      Setting(
          "alert-receiver", &Options::alert_receivers,
          "turns on alerts, and names their receivers: webhook+URL, ntfy+URL, slack+URL, alertmanager+URL or "
          "smtp://HOST?from=ADDRESS&to=ADDRESS")
          .secret(),
      Setting("alert-heartbeat-url", &Options::alert_heartbeat_url,
              "URL to request every minute while the cluster works, so that an outside service notices a "
              "dead site")
          .secret(),
      Setting("site-name", &Options::site_name,
              "name of the site in alerts, in the console and in kubeconfigs (default: node-name)"),
      Setting("alert-container-output", &Options::alert_container_output,
              "let alerts quote a line of a failing container's log, which may contain a secret"),
  };
}

std::vector<Setting> s3_settings() {
  return {
      Setting("s3", &S3Settings::on, "save snapshots to an S3 bucket too").k3s_name("etcd-s3"),
      Setting("s3-endpoint", &S3Settings::endpoint, "S3 endpoint as HOST or HOST:PORT")
          .k3s_name("etcd-s3-endpoint"),
      Setting("s3-endpoint-ca", &S3Settings::endpoint_ca, "file with the CA certificate of the S3 endpoint")
          .k3s_name("etcd-s3-endpoint-ca"),
      Setting("s3-bucket", &S3Settings::bucket, "name of the S3 bucket").k3s_name("etcd-s3-bucket"),
      Setting("s3-folder", &S3Settings::folder, "folder in the S3 bucket").k3s_name("etcd-s3-folder"),
      Setting("s3-region", &S3Settings::region, "region of the S3 bucket").k3s_name("etcd-s3-region"),
      Setting("s3-access-key", &S3Settings::access_key, "S3 access key ID")
          .secret()
          .k3s_name("etcd-s3-access-key")
          .k3s_variable("AWS_ACCESS_KEY_ID"),
      Setting("s3-secret-key", &S3Settings::secret_key, "S3 secret access key")
          .secret()
          .k3s_name("etcd-s3-secret-key")
          .k3s_variable("AWS_SECRET_ACCESS_KEY"),
      Setting("s3-session-token", &S3Settings::session_token, "session token of temporary S3 credentials")
          .secret()
          .k3s_name("etcd-s3-session-token")
          .k3s_variable("AWS_SESSION_TOKEN"),
      Setting("s3-bucket-lookup-type", &S3Settings::bucket_lookup_type,
              "where URLs name the bucket: dns (in the host name), path or auto")
          .k3s_name("etcd-s3-bucket-lookup-type"),
      Setting(
          "s3-retention", &S3Settings::retention,
          "number of snapshots of each kind to keep in the bucket; 0 keeps all (default: snapshot-retention)")
          .k3s_name("etcd-s3-retention"),
      Setting("s3-config-secret", &S3Settings::config_secret,
              "Secret in kube-system that holds the S3 settings; used if s3-bucket is not set")
          .k3s_name("etcd-s3-config-secret"),
      Setting("s3-insecure", &S3Settings::insecure, "use HTTP instead of HTTPS for S3")
          .k3s_name("etcd-s3-insecure"),
      Setting("s3-skip-ssl-verify", &S3Settings::skip_ssl_verify,
              "use HTTPS for S3 without checking the certificate")
          .k3s_name("etcd-s3-skip-ssl-verify"),
  };
}

std::vector<Setting> recovery_settings() {
  return {
      Setting("cluster-reset", &Options::cluster_reset,
              "make this server the only member of its cluster and exit; use it after quorum is lost")
          .as_in_k3s()
          .k3s_variable("K3S_CLUSTER_RESET"),
      Setting("cluster-reset-accept-losses", &Options::cluster_reset_accept_losses,
              "with cluster-reset: reset this server although that loses writes"),
      Setting("cluster-reset-restore-path", &Options::cluster_reset_restore_path,
              "with cluster-reset: the snapshot to restore, as a file or by its name")
          .as_in_k3s(),
  };
}

template <class Type>
Setting::Value member_in(Options& options, Type Options::*member) {
  return &(options.*member);
}

template <class Type>
Setting::Value member_in(Options& options, Type S3Settings::*member) {
  return &(options.s3.*member);
}

}  // namespace

const std::vector<SettingGroup>& setting_groups() {
  static const std::vector<SettingGroup> groups = {
      {"General", "", general_settings()},
      {"Joining a cluster", "", joining_settings()},
      {"Node", "", node_settings()},
      {"Open ports", "", port_settings()},
      {"Volumes", "", volume_settings()},
      {"Images and containers", "", runtime_settings()},
      {"Listening and names", "server", listening_settings()},
      {"Components", "server", component_settings()},
      {"Cluster network", "server", network_settings()},
      {"Security", "server", security_settings()},
      {"Audit", "server", audit_settings()},
      {"Snapshots", "server", snapshot_settings()},
      {"Snapshots in S3", "server", s3_settings()},
      {"Backups", "server", backup_settings()},
      {"Manifests", "server", manifest_settings()},
      {"Alerts", "server", alert_settings()},
      {"Recovery", "server", recovery_settings()},
  };
  return groups;
}

Setting::Value Setting::in(Options& options) const {
  return std::visit([&options](auto each) { return member_in(options, each); }, member);
}

std::string Setting::text(const Options& options) const {
  Options copy = options;
  const Value value = in(copy);
  if (const auto* list = std::get_if<List*>(&value)) return join(**list, ",");
  if (const auto* number = std::get_if<int*>(&value)) return std::to_string(**number);
  if (const auto* on = std::get_if<bool*>(&value)) return **on ? "true" : "false";
  return *std::get<std::string*>(value);
}

bool is_given(const Options& options, std::string_view name) {
  return std::ranges::find(options.given, name) != options.given.end();
}

}  // namespace mk::instance
