#include "k3s_flags.h"

#include <algorithm>

#include "mk/base/strings.h"
#include "mk/instance/settings.h"
#include "protections.h"

namespace mk::cmd {
namespace {

constexpr Flag::Kind kText = Flag::Kind::kText, kSwitch = Flag::Kind::kBool;

// The flags of k3s 1.36 (pkg/cli/cmds of k3s-io/k3s) that are no settings of mk.
struct Without {
  const char* name;
  Flag::Kind kind;
  const char* advice;
  const char* usual = "";  // asks for what mk does anyway
  const char* variable = nullptr;
  bool is_secret = false;
};
constexpr const char* kNoVpn =
    "set up the VPN, and give the node's address in it as `--node-ip`; without one, WireGuard encrypts "
    "traffic between nodes";
constexpr const char* kOwnRuntime =
    "mk runs containers itself and pulls the images again; import local ones with `mk images import`";
constexpr Without kWithout[] = {
    {"v", kText, "`--debug` writes more to the log", "0"},
    {"vmodule", kText, "`--debug` writes more to the log"},
    {"log", kText, "the service manager keeps the log"},
    {"alsologtostderr", kSwitch, "the service manager keeps the log"},
    {"advertise-port", kText, "the API has one port, `--https-listen-port`"},
    {"tls-san-security", kSwitch, "the certificate contains only the configured names", "true"},
    {"supervisor-port", kText, "the API has one port, `--https-listen-port`", "", "K3S_SUPERVISOR_PORT"},
    {"apiserver-port", kText, "the API has one port, `--https-listen-port`", "", "K3S_APISERVER_PORT"},
    {"apiserver-bind-address", kText, "use `--bind-address`", "", "K3S_APISERVER_BIND_ADDRESS"},
    {"flannel-ipv6-masq", kSwitch, "outgoing pod traffic is always masqueraded, including IPv6", "true"},
    {"flannel-conf", kText, "mk's pod network has no configuration file"},
    {"flannel-cni-conf", kText, "mk's pod network has no configuration file"},
    {"no-flannel", kSwitch, "`--flannel-backend none` leaves the network to CNI plugins"},
    {"egress-selector-mode", kText, "servers reach nodes directly or through a tunnel automatically",
     "agent"},
    {"servicelb-namespace", kText, "the load balancer has no pods", "kube-system"},
    {"helm-controller-arg", kText, "mk installs HelmCharts itself, and has no such arguments"},
    {"cluster-init", kSwitch, "more servers can join any server", "true", "K3S_CLUSTER_INIT"},
    {"etcd-arg", kText, "mk uses its built-in datastore"},
    {"etcd-expose-metrics", kSwitch, "scrape the API's `/metrics`, which includes the datastore's metrics"},
    {"etcd-snapshot-reconcile-interval", kText, "snapshots are listed on demand"},
    {"etcd-s3-proxy", kText, "set the variable `HTTPS_PROXY`"},
    {"etcd-s3-timeout", kText, "a transfer times out when it stalls"},
    {"kine-tls", kSwitch, "mk uses its built-in datastore"},
    {"datastore-endpoint", kText, "mk runs its built-in datastore on every server", "",
     "K3S_DATASTORE_ENDPOINT", true},
    {"datastore-cafile", kText, "mk runs its built-in datastore on every server", "", "K3S_DATASTORE_CAFILE"},
    {"datastore-certfile", kText, "mk runs its built-in datastore on every server", "",
     "K3S_DATASTORE_CERTFILE"},
    {"datastore-keyfile", kText, "mk runs its built-in datastore on every server", "",
     "K3S_DATASTORE_KEYFILE"},
    {"disable-apiserver", kSwitch, "every server runs the whole control plane"},
    {"disable-controller-manager", kSwitch, "every server runs the whole control plane"},
    {"disable-etcd", kSwitch, "every server runs the whole control plane"},
    {"disable-cloud-controller", kSwitch, "mk has no such component; you can install your own"},
    {"kube-cloud-controller-manager-arg", kText, "mk has no such component; you can install your own"},
    {"kube-cloud-controller-arg", kText, "mk has no such component; you can install your own"},
    {"supervisor-metrics", kSwitch, "the API's `/metrics` includes these metrics"},
    {"enable-pprof", kSwitch, "mk has no such feature"},
    {"secrets-encryption-provider", kText, "Secrets are encrypted with AES-256-GCM", "aescbc"},
    {"airgap-extra-registry", kText,
     "imported images keep their names; `mk images import --name` gives another"},
    {"pause-image", kText, "pods need no pause image"},
    {"with-node-id", kSwitch, "a migration keeps the name; give a new node `--node-name`"},
    {"disable-selinux", kSwitch, "use `--selinux` to turn SELinux labels on", "true"},
    {"lb-server-port", kText, "agents need no port for it", "6444", "K3S_LB_SERVER_PORT"},
    {"disable-apiserver-lb", kSwitch, "agents know all servers and fail over between them"},
    {"docker", kSwitch, kOwnRuntime},
    {"container-runtime-endpoint", kText, kOwnRuntime},
    {"image-service-endpoint", kText, "mk has a built-in image store"},
    {"snapshotter", kText,
     "images are layers of overlayfs; `mk check` tells whether the data directory supports it", "overlayfs"},
    {"vpn-auth", kText, kNoVpn, "", "K3S_VPN_AUTH", true},
    {"vpn-auth-file", kText, kNoVpn, "", "K3S_VPN_AUTH_FILE"}};

// A cluster may depend on the effect of these. The others choose between means that mk does not need.
constexpr std::string_view kLostInMigration[] = {"advertise-port",
                                                 "supervisor-port",
                                                 "flannel-conf",
                                                 "flannel-cni-conf",
                                                 "no-flannel",
                                                 "helm-controller-arg",
                                                 "etcd-expose-metrics",
                                                 "etcd-s3-proxy",
                                                 "disable-apiserver",
                                                 "disable-controller-manager",
                                                 "disable-etcd",
                                                 "airgap-extra-registry",
                                                 "docker",
                                                 "container-runtime-endpoint",
                                                 "image-service-endpoint",
                                                 "snapshotter",
                                                 "vpn-auth",
                                                 "vpn-auth-file"};

std::string row(const std::string& names, const std::string& what) {
  return "| " + names + " | " + what + " |\n";
}

std::string as_code(const std::string& name) {
  return "`" + name + "`";
}

}  // namespace

void add_k3s_flags(FlagSet& flags) {
  for (const Without& each : kWithout) {
    flags.idle(each.name, each.kind, each.advice, each.usual);
    if (each.variable != nullptr) flags.variable(each.variable, each.name);
    if (each.is_secret) flags.secret(each.name);
  }
  flags.alias("-l", "log");
}

bool is_lost_in_migration(std::string_view name) {
  return std::ranges::count(kLostInMigration, name) > 0;
}

std::string k3s_flags_table() {
  std::vector<std::string> same, applied, idle, refused;
  std::string rows;
  for (const instance::SettingGroup& group : instance::setting_groups()) {
    for (const instance::Setting& setting : group.settings) {
      if (setting.other_variable != nullptr) applied.push_back(as_code(setting.other_variable));
      for (const std::string name : setting.k3s_names) {
        if (name == setting.name)
          same.push_back(as_code(name));
        else
          rows += row(as_code(name), as_code(setting.name));
      }
    }
  }
  for (const Without& each : kWithout) {
    const bool is_refused = is_refused_flag(each.name);
    const char* result = is_refused                        ? "refused: "
                         : is_lost_in_migration(each.name) ? "a loss: "
                                                           : "not needed: ";
    rows += row(as_code(each.name), std::string(result) + each.advice);
    if (each.variable != nullptr) (is_refused ? refused : idle).push_back(as_code(each.variable));
  }
  return "| k3s | mk |\n|---|---|\n" + row(join(same, ", "), "the same") + rows +
         row(join(applied, ", "), "as in k3s, where mk's own variable is not set") +
         row(join(idle, ", "), "no effect, like their flags") +
         row(join(refused, ", "), "refused, like their flags");
}

}  // namespace mk::cmd
