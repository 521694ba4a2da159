#include "node_flags.h"

#include <algorithm>

#include "k3s_flags.h"
#include "mk/api/quantity.h"
#include "mk/base/argument.h"
#include "mk/base/files.h"
#include "mk/base/ip.h"
#include "mk/base/log.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/kubelet/kubelet.h"
#include "mk/net/heartbeat.h"
#include "profile.h"

namespace mk::cmd {

namespace {

constexpr Log kLog("cmd");
constexpr const char* kForServers = "server";

// As with k3s: a node that has IPv6 alone can only be of a cluster like that.
void choose_ranges(instance::Options& options) {
  const instance::Options usual;
  const bool only_ipv6 =
      !options.node_ip.empty() &&
      std::all_of(options.node_ip.begin(), options.node_ip.end(),
                  [](const std::string& address) { return family_of(address) == IpFamily::kV6; });
  if (!only_ipv6 || options.cluster_cidr != usual.cluster_cidr || options.service_cidr != usual.service_cidr)
    return;
  options.cluster_cidr = {"fd00:42::/56"};
  options.service_cidr = {"fd00:43::/112"};
}

// The API server's argument stands for the flag of the same name, unless that is given too.
void take_node_port_range(instance::Options& options) {
  if (std::count(options.given.begin(), options.given.end(), "service-node-port-range") > 0) return;
  for (const std::string& text : options.kube_apiserver_arg) {
    const Argument argument(text);
    if (argument.name != "service-node-port-range") continue;
    options.service_node_port_range = argument.value;
    options.given.emplace_back(argument.name);
  }
}

Result<std::size_t> parse_memory_limit(const std::string& text) {
  if (text.empty()) return std::size_t{0};
  const auto quantity = api::Quantity::parse(text);
  if (!quantity.ok() || quantity->value() < (64 << 20))
    return Error(Reason::kInvalid,
                 "--memory-limit must be a quantity of at least 64Mi, not \"" + text + "\"");
  return static_cast<std::size_t>(std::min<std::int64_t>(quantity->value(), PTRDIFF_MAX));
}

}  // namespace

Result<std::string> wanted_pod_network(const FlagSet& flags) {
  const auto& backend = flags.look_up("flannel-backend")->given;
  if (!backend.empty() && !backend.back().empty()) return kubelet::pod_network_of(backend.back());
  const auto is_given = [&flags](const char* name) { return !flags.look_up(name)->given.empty(); };
  const bool in_vpn = is_given("vpn-auth") || is_given("vpn-auth-file");
  return std::string(in_vpn && !is_given("node-ip") ? kubelet::kWireGuard : "vxlan");
}

void NodeFlags::add_common_flags() {
  instance::Options& o = options_;
  flags_.group("General")
      .text("config", config_, "config file; its keys are the names of these flags")
      .text("data-dir", o.data_dir, "directory for all state: cluster, images, volumes")
      .text("profile", o.profile,
            "cis: apply the settings of the CIS Kubernetes Benchmark; give it to every server and agent")
      .boolean("debug", o.debug, "enable debug logging")
      .boolean("help", help_, "show this list");
  flags_.group("Joining a cluster")
      .text("join", o.join, "URL of a server of the cluster to join, for example https://10.0.0.5:6443")
      .text("token", o.token,
            "join token: for agents the one that `mk token create` prints, for servers the content of "
            "server/server-token in another server's data-dir. The first server may choose it here (default: "
            "random)")
      .text("token-file", token_file_, "file that holds the token");
  flags_.group("Node")
      .text("node-name", o.node_name, "name of this node, unique in its cluster (default: the host's name)")
      .list("node-ip", o.node_ip,
            "address of this node, or one of IPv4 and one of IPv6 (default: those of flannel-iface)")
      .text("flannel-iface", o.flannel_iface,
            "network interface by which other nodes reach this one, for example eth1 (default: that of the "
            "default route)")
      .list("node-external-ip", o.node_external_ip, "external IP addresses of this node")
      .list("node-internal-dns", o.node_internal_dns, "internal DNS names of this node")
      .list("node-external-dns", o.node_external_dns, "external DNS names of this node")
      .list("node-label", o.node_label,
            "labels that the node registers with, for example place=shop,disk=ssd")
      .list("node-taint", o.node_taint,
            "taints that the node registers with, for example dedicated=db:NoSchedule")
      .number("kubelet-port", o.kubelet_port,
              "port of the kubelet's API, which servers use for logs, exec and metrics")
      .number("heartbeat-seconds", o.heartbeat_seconds,
              "seconds between the node's heartbeats, 10 to 120; 120 suits a metered link")
      .text("gateway", o.gateway,
            "how the node serves Ingresses: full, relay (to the nodes with full) or off; auto is full on "
            "servers and relay on agents")
      .values(
          "kubelet-arg", o.kubelet_arg,
          "flag of Kubernetes' kubelet as NAME=VALUE, for example max-pods=50; may be given several times")
      .values("kube-proxy-arg", o.kube_proxy_arg,
              "flag of Kubernetes' kube-proxy as NAME=VALUE: metrics-bind-address or healthz-bind-address")
      .boolean("disable-network-policy", o.disable_network_policy, "enforce no NetworkPolicies on this node")
      .text("private-registry", o.private_registry, "file with mirrors and credentials of image registries")
      .boolean("disable-default-registry-endpoint", o.disable_default_registry_endpoint,
               "pull only from the mirrors of a registry that has an entry in private-registry")
      .boolean("protect-kernel-defaults", protect_kernel_defaults_,
               "do not start the node unless the kernel has the settings that Kubernetes requires")
      .text("flannel-backend", o.flannel_backend,
            "pod network backend: vxlan; host-gw, which routes directly to nodes on the same network; "
            "wireguard-native, which encrypts; or none, which leaves the pods' network to CNI plugins")
      .text("offline-state", o.offline_state,
            "what the node saves to start its pods without a server: all, no-secrets, none, or auto, which "
            "saves Secrets if the cluster permits it")
      .boolean("embedded-registry", o.embedded_registry,
               "share images with the other nodes that have this flag; compressed layers are also stored")
      .text("image-credential-provider-config", credential_config_,
            "configuration file of the image credential provider plugins")
      .text("image-credential-provider-bin-dir", credential_folder_,
            "directory of the image credential provider plugins")
      .list("runtime-handler", o.runtime_handler,
            "OCI runtime for the handler of a RuntimeClass, for example kata=/usr/bin/kata-runtime")
      .boolean("prefer-bundled-bin", o.prefer_bundled_bin,
               "use the crun and iptables that come with mk instead of this machine's runc and iptables")
      .boolean("selinux", o.selinux, "run containers with SELinux labels; needs a container policy")
      .text("root-cgroup", o.root_cgroup, "cgroup that holds all pods of this node")
      .text("resolv-conf", o.resolv_conf, "resolv.conf file with the upstream DNS servers")
      .text("default-local-storage-path", o.default_local_storage_path,
            "directory of local-path volumes (default: storage in data-dir)");
}

void NodeFlags::add_server_flags() {
  instance::Options& o = options_;
  flags_.group("Listening and names", kForServers)
      .text("bind-address", o.bind_address, "address that the Kubernetes API listens on")
      .number("https-listen-port", o.https_listen_port, "port of the Kubernetes API")
      .text("advertise-address", o.advertise_address,
            "address at which other machines reach this server (default: node-ip)")
      .number("peer-port", o.peer_port,
              "port between the servers of a cluster; closed while there is only one")
      .text("virtual-ip", o.virtual_ip,
            "free address of the servers' network at which one server at a time serves the API")
      .list("tls-san", o.tls_san,
            "more host names and addresses for the API's certificate, for example k8s.shop.example")
      .text("write-kubeconfig", o.write_kubeconfig, "file to write the administrator's kubeconfig to")
      .text("write-kubeconfig-mode", o.write_kubeconfig_mode, "file mode of that kubeconfig")
      .text("write-kubeconfig-group", o.write_kubeconfig_group, "group that may also read that kubeconfig")
      .text("write-kubeconfig-name", o.write_kubeconfig_name,
            "name of the cluster, user and context in that kubeconfig");
  flags_.group("Components", kForServers)
      .boolean("disable-agent", o.disable_agent, "run no pods on this server: it is a control plane only")
      .boolean("witness", o.witness,
               "only vote for the quorum of two servers: run no API, controllers or node; needs --join")
      .boolean("disable-scheduler", o.disable_scheduler, "leave scheduling to a scheduler of your own")
      .text("memory-limit", memory_limit_,
            "memory that the server's process may use, for example 512Mi; near it the API answers 429 "
            "(default: the limit of its cgroup, or the machine's memory)")
      .boolean("console", o.console,
               "serve the web console at /console/ of the Kubernetes API; users must sign in")
      .boolean("disable-helm-controller", o.disable_helm_controller, "install no HelmChart objects")
      .list("disable", o.disable,
            "packaged components to leave out: coredns, gateway, local-storage, servicelb");
  flags_.group("Cluster network", kForServers)
      .list("cluster-cidr", o.cluster_cidr,
            "address range of pods; for IPv4 and IPv6 one of each, for example 10.42.0.0/16,fd42::/56")
      .list("service-cidr", o.service_cidr,
            "address range of Services, of the same families; the first range is the default")
      .list("cluster-dns", o.cluster_dns,
            "addresses of the cluster's DNS server (default: the tenth of each range in service-cidr)")
      .text("cluster-domain", o.cluster_domain, "DNS domain of the cluster")
      .text("service-node-port-range", o.service_node_port_range, "port range of NodePort Services")
      .list(
          "load-balancer-pool", o.load_balancer_pool,
          "free addresses of the nodes' network for Services of type LoadBalancer, for example "
          "192.168.1.240-192.168.1.250 or fd00::f0/124; by default these Services use the nodes' addresses");
  flags_.group("Security", kForServers)
      .text("agent-token", o.agent_token, "token that agents join this cluster with (default: random)")
      .text("agent-token-file", agent_token_file_, "file that holds the agents' token")
      .boolean("secrets-encryption", o.secrets_encryption,
               "encrypt Secrets on disk from the first start on; later `mk secrets-encrypt` switches it")
      .list("secrets-encryption-resources", o.secrets_encryption_resources,
            "resources to encrypt, for example secrets,configmaps")
      .values("kube-apiserver-arg", o.kube_apiserver_arg,
              "flag of Kubernetes' kube-apiserver as NAME=VALUE, for example oidc-client-id=mk; may be given "
              "several times")
      .values("kube-controller-manager-arg", o.kube_controller_manager_arg,
              "flag of Kubernetes' kube-controller-manager as NAME=VALUE, for example "
              "node-monitor-grace-period=20s")
      .values("kube-scheduler-arg", o.kube_scheduler_arg,
              "flag of Kubernetes' kube-scheduler as NAME=VALUE: bind-address; others are reported and have "
              "no effect");
  flags_.group("Audit", kForServers)
      .text("audit-log-path", o.audit_log_path,
            "file for the audit log of API requests; - is standard output")
      .text("audit-policy-file", o.audit_policy_file,
            "file with the audit policy (audit.k8s.io/v1): which requests are logged, and how much of them")
      .number("audit-log-maxsize", o.audit_log_maxsize,
              "size of an audit log file in megabytes before it is rotated")
      .number("audit-log-maxbackup", o.audit_log_maxbackup,
              "number of old audit log files to keep; 0 keeps all")
      .number("audit-log-maxage", o.audit_log_maxage,
              "days to keep old audit log files; 0 keeps them for ever");
}

void NodeFlags::add_snapshot_flags() {
  instance::Options& o = options_;
  flags_.group("Snapshots", kForServers)
      .boolean("auto-restore", o.auto_restore,
               "continue with the newest intact data when a damaged store cannot be repaired without loss")
      .boolean("disable-snapshots", o.disable_snapshots, "disable scheduled snapshots")
      .text("snapshot-name", o.snapshot_name, "name prefix (kind) of scheduled snapshots")
      .text("snapshot-schedule-cron", o.snapshot_schedule_cron, "cron schedule of snapshots")
      .text("snapshot-dir", o.snapshot_dir, "directory of snapshots (default: server/snapshots in data-dir)")
      .number("snapshot-retention", o.snapshot_retention,
              "number of snapshots of each kind to keep; 0 keeps all")
      .boolean("snapshot-compress", o.snapshot_compress, "compress snapshots: smaller files, more CPU time");
  flags_.group("Snapshots in S3", kForServers)
      .boolean("s3", o.s3.on, "save snapshots to an S3 bucket too")
      .text("s3-endpoint", o.s3.endpoint, "S3 endpoint as HOST or HOST:PORT")
      .text("s3-endpoint-ca", o.s3.endpoint_ca, "file with the CA certificate of the S3 endpoint")
      .text("s3-bucket", o.s3.bucket, "name of the S3 bucket")
      .text("s3-folder", o.s3.folder, "folder in the S3 bucket")
      .text("s3-region", o.s3.region, "region of the S3 bucket")
      .text("s3-access-key", o.s3.access_key, "S3 access key ID")
      .text("s3-secret-key", o.s3.secret_key, "S3 secret access key")
      .text("s3-session-token", o.s3.session_token, "session token of temporary S3 credentials")
      .text("s3-bucket-lookup-type", o.s3.bucket_lookup_type,
            "where URLs name the bucket: dns (in the host name), path or auto")
      .text(
          "s3-retention", o.s3.retention,
          "number of snapshots of each kind to keep in the bucket; 0 keeps all (default: snapshot-retention)")
      .text("s3-config-secret", o.s3.config_secret,
            "Secret in kube-system that holds the S3 settings; used if s3-bucket is not set")
      .boolean("s3-insecure", o.s3.insecure, "use HTTP instead of HTTPS for S3")
      .boolean("s3-skip-ssl-verify", o.s3.skip_ssl_verify,
               "use HTTPS for S3 without checking the certificate");
  flags_.group("Recovery", kForServers)
      .boolean("cluster-reset", o.cluster_reset,
               "make this server the only member of its cluster and exit; use it after quorum is lost")
      .boolean("cluster-reset-accept-losses", o.cluster_reset_accept_losses,
               "with cluster-reset: reset this server although it has lost log entries")
      .text("cluster-reset-restore-path", o.cluster_reset_restore_path,
            "with cluster-reset: the snapshot to restore, as a file or by its name");
}

NodeFlags::NodeFlags() {
  add_common_flags();
  add_server_flags();
  add_snapshot_flags();
  flags_.group("");
  const std::pair<const char*, const char*> aliases[] = {
      {"-c", "config"},           {"-d", "data-dir"}, {"-t", "token"}, {"-i", "node-ip"},
      {"-o", "write-kubeconfig"}, {"-s", "join"},     {"-h", "help"}};
  for (const auto& [spelling, name] : aliases) flags_.alias(spelling, name);
  add_k3s_flags(flags_);  // a config file of k3s works as it is
  for (const char* name : {"token", "agent-token", "s3-access-key", "s3-secret-key", "s3-session-token",
                           "datastore-endpoint", "vpn-auth"})
    flags_.secret(name);
}

// They need each other, and have their places in k3s.
void NodeFlags::add_credential_arguments() {
  if (credential_config_.empty() && credential_folder_.empty()) return;
  const std::string places = "/var/lib/rancher/credentialprovider/";
  options_.kubelet_arg.push_back("image-credential-provider-config=" +
                                 (credential_config_.empty() ? places + "config.yaml" : credential_config_));
  options_.kubelet_arg.push_back("image-credential-provider-bin-dir=" +
                                 (credential_folder_.empty() ? places + "bin" : credential_folder_));
}

Result<void> NodeFlags::read_secrets() {
  const std::pair<std::string*, const std::string*> secrets[] = {{&options_.agent_token, &agent_token_file_},
                                                                 {&options_.token, &token_file_}};
  for (const auto& [secret, file] : secrets) {
    if (!secret->empty() || file->empty()) continue;
    MK_ASSIGN(const std::string text, read_file(*file));
    *secret = trim(text);
  }
  return ok();
}

void NodeFlags::report() const {
  flags_.report_idle();
  const auto& backend = flags_.look_up("flannel-backend")->given;
  const std::string wanted = backend.empty() ? "vpn-auth" : backend.back();
  if (options_.flannel_backend == kubelet::kWireGuard && !wanted.starts_with("wireguard"))
    kLog.warn("mk encrypts pod traffic between nodes with WireGuard", "wanted", wanted);
}

Result<void> NodeFlags::read(std::vector<std::string> arguments) {
  // Which config file to read stands on the command line, which is read again, last, to win over it.
  MK_TRY(flags_.read_environment());
  MK_TRY(flags_.read_arguments(arguments, positional_));
  positional_.clear();
  MK_TRY(flags_.read_config(config_));
  MK_TRY(flags_.read_environment());
  MK_TRY(flags_.read_arguments(arguments, positional_));
  MK_TRY(read_secrets());
  if (options_.heartbeat_seconds < net::kDefaultHeartbeatSeconds ||
      options_.heartbeat_seconds > net::kMaxHeartbeatSeconds)
    return Error(Reason::kInvalid, "--heartbeat-seconds must be between 10 and 120");
  if (const auto& mode = options_.gateway;
      mode != "auto" && mode != "full" && mode != "relay" && mode != "off")
    return Error(Reason::kInvalid, "--gateway must be auto, full, relay or off, not \"" + mode + "\"");
  MK_ASSIGN(options_.memory_limit, parse_memory_limit(memory_limit_));
  for (const auto& flag : flags_.all())
    if (!flag.given.empty()) options_.given.push_back(flag.name);
  if (options_.witness) options_.disable_agent = true;
  add_credential_arguments();
  if (protect_kernel_defaults_) options_.kubelet_arg.emplace_back("protect-kernel-defaults=true");
  choose_ranges(options_);
  take_node_port_range(options_);
  // One that nobody knows is refused where it matters, and not by `mk cleanup`.
  if (const auto known = wanted_pod_network(flags_); known.ok()) options_.flannel_backend = *known;
  // Every part of a node builds paths from it and compares them with those that the kernel names.
  options_.data_dir = real_path(options_.data_dir);
  MK_TRY(apply_profile(options_));
  // A host that was renamed stays the node that its pods and volumes are bound to.
  if (options_.node_name.empty())
    options_.node_name = trim(read_file(options_.paths().node_name()).value_or(""));
  return ok();
}

}  // namespace mk::cmd
