#include "k3s_flags.h"

#include "protections.h"

namespace mk::cmd {
namespace {

constexpr Flag::Kind kText = Flag::Kind::kText, kSwitch = Flag::Kind::kBool;

// k3s 1.36 (pkg/cli/cmds of k3s-io/k3s), in the order of its own help.
constexpr const char* kSameName[] = {"config",
                                     "debug",
                                     "selinux",
                                     "data-dir",
                                     "bind-address",
                                     "https-listen-port",
                                     "advertise-address",
                                     "tls-san",
                                     "cluster-cidr",
                                     "service-cidr",
                                     "service-node-port-range",
                                     "cluster-dns",
                                     "cluster-domain",
                                     "write-kubeconfig",
                                     "write-kubeconfig-mode",
                                     "write-kubeconfig-group",
                                     "token",
                                     "token-file",
                                     "agent-token",
                                     "agent-token-file",
                                     "cluster-reset",
                                     "cluster-reset-restore-path",
                                     "kube-apiserver-arg",
                                     "kube-controller-manager-arg",
                                     "kube-scheduler-arg",
                                     "kubelet-arg",
                                     "kube-proxy-arg",
                                     "default-local-storage-path",
                                     "disable",
                                     "disable-agent",
                                     "disable-scheduler",
                                     "disable-network-policy",
                                     "disable-helm-controller",
                                     "node-name",
                                     "node-label",
                                     "node-taint",
                                     "node-ip",
                                     "node-external-ip",
                                     "node-internal-dns",
                                     "node-external-dns",
                                     "resolv-conf",
                                     "private-registry",
                                     "disable-default-registry-endpoint",
                                     "protect-kernel-defaults",
                                     "prefer-bundled-bin",
                                     "secrets-encryption",
                                     "image-credential-provider-bin-dir",
                                     "image-credential-provider-config",
                                     "embedded-registry",
                                     "flannel-backend",
                                     "flannel-iface"};

struct OtherName {
  const char *k3s, *own;
};
constexpr OtherName kOtherNames[] = {{"server", "join"},
                                     {"etcd-disable-snapshots", "disable-snapshots"},
                                     {"etcd-snapshot-name", "snapshot-name"},
                                     {"etcd-snapshot-schedule-cron", "snapshot-schedule-cron"},
                                     {"etcd-snapshot-retention", "snapshot-retention"},
                                     {"etcd-snapshot-dir", "snapshot-dir"},
                                     {"etcd-snapshot-compress", "snapshot-compress"},
                                     {"etcd-s3", "s3"},
                                     {"etcd-s3-endpoint", "s3-endpoint"},
                                     {"etcd-s3-endpoint-ca", "s3-endpoint-ca"},
                                     {"etcd-s3-skip-ssl-verify", "s3-skip-ssl-verify"},
                                     {"etcd-s3-access-key", "s3-access-key"},
                                     {"etcd-s3-secret-key", "s3-secret-key"},
                                     {"etcd-s3-bucket", "s3-bucket"},
                                     {"etcd-s3-region", "s3-region"},
                                     {"etcd-s3-folder", "s3-folder"},
                                     {"etcd-s3-insecure", "s3-insecure"},
                                     {"etcd-s3-session-token", "s3-session-token"},
                                     {"etcd-s3-bucket-lookup-type", "s3-bucket-lookup-type"},
                                     {"etcd-s3-retention", "s3-retention"},
                                     {"etcd-s3-config-secret", "s3-config-secret"},
                                     {"kube-controller-arg", "kube-controller-manager-arg"},
                                     {"no-deploy", "disable"},
                                     {"cluster-secret", "token"}};

struct Without {
  const char* name;
  Flag::Kind kind;
  const char* advice;
  const char* usual = "";  // asks for what mk does anyway
};
constexpr const char* kNoVpn =
    "set up the VPN, and give the node's address in it as `--node-ip`; without one, WireGuard encrypts "
    "traffic between nodes";
constexpr const char* kOnlyHelmImage =
    "mk chooses only the image of HelmChart Jobs; set `spec.jobImage`, or a mirror in `registries.yaml`";
constexpr Without kWithout[] = {
    {"v", kText, "`--debug` writes more to the log", "0"},
    {"vmodule", kText, "`--debug` writes more to the log"},
    {"log", kText, "the service manager keeps the log"},
    {"alsologtostderr", kSwitch, "the service manager keeps the log"},
    {"advertise-port", kText, "the API has one port, `--https-listen-port`"},
    {"tls-san-security", kSwitch, "the certificate contains only the configured names", "true"},
    {"supervisor-port", kText, "the API has one port, `--https-listen-port`"},
    {"apiserver-port", kText, "the API has one port, `--https-listen-port`"},
    {"apiserver-bind-address", kText, "`--bind-address` applies to all listeners"},
    {"flannel-ipv6-masq", kSwitch, "outgoing pod traffic is always masqueraded, including IPv6", "true"},
    {"flannel-external-ip", kSwitch, "nodes reach each other at their `--node-ip`"},
    {"flannel-conf", kText, "mk's pod network has no configuration file"},
    {"flannel-cni-conf", kText, "mk's pod network has no configuration file"},
    {"no-flannel", kSwitch, "`--flannel-backend none` leaves the network to CNI plugins"},
    {"egress-selector-mode", kText, "servers reach nodes directly or through a tunnel automatically",
     "agent"},
    {"servicelb-namespace", kText, "the load balancer has no pods", "kube-system"},
    {"helm-job-image", kText, "a HelmChart can name its image, `spec.jobImage`"},
    {"helm-controller-arg", kText, "HelmCharts are installed by mk itself"},
    {"cluster-init", kSwitch, "more servers can join any server", "true"},
    {"etcd-arg", kText, "mk uses its built-in datastore"},
    {"etcd-expose-metrics", kSwitch, "the API's `/metrics` includes the datastore's metrics"},
    {"etcd-snapshot-reconcile-interval", kText, "snapshots are listed on demand"},
    {"etcd-s3-proxy", kText, "set the variable `HTTPS_PROXY`"},
    {"etcd-s3-timeout", kText, "a transfer times out when it stalls"},
    {"kine-tls", kSwitch, "mk uses its built-in datastore"},
    {"datastore-endpoint", kText, "mk runs its built-in datastore on every server"},
    {"datastore-cafile", kText, "mk runs its built-in datastore on every server"},
    {"datastore-certfile", kText, "mk runs its built-in datastore on every server"},
    {"datastore-keyfile", kText, "mk runs its built-in datastore on every server"},
    {"disable-apiserver", kSwitch, "every server runs the whole control plane"},
    {"disable-controller-manager", kSwitch, "every server runs the whole control plane"},
    {"disable-etcd", kSwitch, "every server runs the whole control plane"},
    {"disable-cloud-controller", kSwitch, "mk has no such component; you can install your own"},
    {"kube-cloud-controller-manager-arg", kText, "mk has no such component; you can install your own"},
    {"kube-cloud-controller-arg", kText, "mk has no such component; you can install your own"},
    {"disable-kube-proxy", kSwitch, "Services are part of mk"},
    {"supervisor-metrics", kSwitch, "the API's `/metrics` includes these metrics"},
    {"enable-pprof", kSwitch, "mk has no such feature"},
    {"secrets-encryption-provider", kText, "Secrets are encrypted with AES-256-GCM", "aescbc"},
    {"system-default-registry", kText, kOnlyHelmImage},
    {"airgap-extra-registry", kText, kOnlyHelmImage},
    {"pause-image", kText, "pods need no pause image"},
    {"with-node-id", kSwitch, "choose a name with `--node-name`"},
    {"disable-selinux", kSwitch, "use `--selinux` to turn SELinux labels on", "true"},
    {"lb-server-port", kText, "agents need no port for it", "6444"},
    {"disable-apiserver-lb", kSwitch, "agents know all servers and fail over between them"},
    {"docker", kSwitch, "mk runs containers itself"},
    {"container-runtime-endpoint", kText, "mk runs containers itself"},
    {"image-service-endpoint", kText, "mk has a built-in image store"},
    {"default-runtime", kText, "`--runtime-handler` adds runtimes for RuntimeClasses", "runc"},
    {"snapshotter", kText, "images are layers of overlayfs", "overlayfs"},
    {"nonroot-devices", kSwitch, "devices keep the owner that they have on the node"},
    {"vpn-auth", kText, kNoVpn},
    {"vpn-auth-file", kText, kNoVpn},
    {"rootless", kSwitch, "mk runs as root"}};

// Not K3S_DATA_DIR: what is there is k3s'.
constexpr OtherName kVariables[] = {{"K3S_CONFIG_FILE", "config"},
                                    {"K3S_DEBUG", "debug"},
                                    {"K3S_TOKEN", "token"},
                                    {"K3S_TOKEN_FILE", "token-file"},
                                    {"K3S_AGENT_TOKEN", "agent-token"},
                                    {"K3S_AGENT_TOKEN_FILE", "agent-token-file"},
                                    {"K3S_URL", "join"},
                                    {"K3S_CLUSTER_INIT", "cluster-init"},
                                    {"K3S_CLUSTER_RESET", "cluster-reset"},
                                    {"K3S_KUBECONFIG_OUTPUT", "write-kubeconfig"},
                                    {"K3S_KUBECONFIG_MODE", "write-kubeconfig-mode"},
                                    {"K3S_KUBECONFIG_GROUP", "write-kubeconfig-group"},
                                    {"K3S_NODE_NAME", "node-name"},
                                    {"K3S_RESOLV_CONF", "resolv-conf"},
                                    {"K3S_DATASTORE_ENDPOINT", "datastore-endpoint"},
                                    {"K3S_DATASTORE_CAFILE", "datastore-cafile"},
                                    {"K3S_DATASTORE_CERTFILE", "datastore-certfile"},
                                    {"K3S_DATASTORE_KEYFILE", "datastore-keyfile"},
                                    {"K3S_SELINUX", "selinux"},
                                    {"K3S_LB_SERVER_PORT", "lb-server-port"},
                                    {"K3S_SYSTEM_DEFAULT_REGISTRY", "system-default-registry"},
                                    {"K3S_SUPERVISOR_PORT", "supervisor-port"},
                                    {"K3S_APISERVER_PORT", "apiserver-port"},
                                    {"K3S_APISERVER_BIND_ADDRESS", "apiserver-bind-address"},
                                    {"K3S_VPN_AUTH", "vpn-auth"},
                                    {"K3S_VPN_AUTH_FILE", "vpn-auth-file"},
                                    {"AWS_ACCESS_KEY_ID", "s3-access-key"},
                                    {"AWS_SECRET_ACCESS_KEY", "s3-secret-key"},
                                    {"AWS_SESSION_TOKEN", "s3-session-token"}};

std::string row(const char* name, const std::string& what) {
  return "| `" + std::string(name) + "` | " + what + " |\n";
}

}  // namespace

void add_k3s_flags(FlagSet& flags) {
  for (const auto& [k3s, own] : kOtherNames) flags.alias(k3s, own);
  for (const auto& [name, kind, advice, usual] : kWithout) flags.idle(name, kind, advice, usual);
  for (const auto& [variable, name] : kVariables) flags.variable(variable, name);
  flags.alias("-l", "log");
}

std::string k3s_flags_table(const FlagSet& flags) {
  std::string same, out = "| k3s | mk |\n|---|---|\n";
  for (const char* name : kSameName)
    same += (same.empty() ? "`" : ", `") + std::string(flags.look_up(name) == nullptr ? "missing: " : "") +
            name + "`";
  out += "| " + same + " | the same |\n";
  for (const auto& [k3s, own] : kOtherNames) out += row(k3s, "`" + std::string(own) + "`");
  for (const auto& without : kWithout)
    out += row(without.name,
               std::string(is_refused_flag(without.name) ? "refused: " : "no effect: ") + without.advice);
  std::string applied, idle, refused;
  for (const auto& [variable, name] : kVariables) {
    std::string& list = is_refused_flag(name)                 ? refused
                        : flags.look_up(name)->advice.empty() ? applied
                                                              : idle;
    list += (list.empty() ? "`" : ", `") + std::string(variable) + "`";
  }
  out += "| " + applied + " | as in k3s, where mk's own variable is not set |\n";
  out += "| " + idle + " | no effect, like their flags |\n";
  return out + "| " + refused + " | refused, like their flags |\n";
}

}  // namespace mk::cmd
