#include "node_review.h"

#include <algorithm>
#include <filesystem>

#include "mk/api/places.h"
#include "mk/api/second_networks.h"
#include "mk/base/c_string.h"
#include "mk/base/strings.h"
#include "mk/instance/runtime_options.h"
#include "mk/podnetwork/added_plugins.h"
#include "mk/podnetwork/pod_network.h"
#include "mk/runtime/runtime_handlers.h"
#include "old_pods.h"
#include "old_rules.h"

namespace mk::migration {
namespace {

// The port of the load balancer through which the kubelet of k3s reaches the API on every node.
constexpr std::string_view kLocalApiPort = "6444";

// mk shows its own directory at the default path, which a link or a mount there prevents.
void review_kubelet_dir(MigrationPlan& plan) {
  const K3s& k3s = plan.to_do.from;
  const std::string path = k3s.root + k3s.kubelet_dir;
  const bool is_default = k3s.kubelet_dir == K3s().kubelet_dir;
  std::error_code code;
  const bool is_link = std::filesystem::is_symlink(c_string(path), code);
  if (is_default && !is_link && !is_mount_point(path)) return;
  std::vector<std::string> plugins;
  for (const auto& pod : plan.cluster.pods)
    if (std::ranges::any_of(api::list(pod, "spec.volumes"), [&k3s](const api::Json& volume) {
          return api::places::lies_within(api::str(volume, "hostPath.path"), k3s.kubelet_dir);
        }))
      plugins.push_back(full_name_of(pod));
  const std::string text =
      "the kubelet's directory " + k3s.kubelet_dir +
      (is_default
           ? std::string(is_link ? " is a link" : " is a mount point") +
                 ", so CSI drivers and device plugins cannot reach mk there; remove it after the migration"
           : " (root-dir) is not used by mk; CSI drivers and device plugins must use /var/lib/kubelet") +
      ". To keep mk's files on another disk, mount it at /var/lib/mk";
  Remarks& remarks = plan.cluster.remarks;
  if (plugins.empty())
    remarks.notes.push_back(text);
  else
    remarks.losses.push_back(text + ". These pods use it: " + join(plugins, ", "));
}

void review_runtimes(MigrationPlan& plan) {
  const instance::Options& options = plan.to_do.options;
  if (options.disable_agent) return;
  std::map<std::string, std::vector<std::string>> users;  // by handler
  if (!options.default_runtime.empty()) users[""] = {"pods without a RuntimeClass"};
  for (const auto& pod : plan.cluster.pods) {
    const auto known =
        plan.cluster.runtime_handlers.find(std::string(api::str(pod, "spec.runtimeClassName")));
    const auto phase = api::str(pod, "status.phase");
    if (known != plan.cluster.runtime_handlers.end() && phase != "Succeeded" && phase != "Failed")
      users[known->second].push_back(full_name_of(pod));
  }
  for (const auto& [handler, pods] : users)
    if (const auto found = runtime::find_handler(instance::runtime_options(options, ""), handler);
        !found.ok())
      plan.cluster.remarks.losses.push_back(found.error().message() +
                                            ". These would not start: " + join(pods, ", "));
}

void review_api_address(const api::Json& pod, Remarks& remarks) {
  for (const auto& container : api::list(pod, "spec.containers"))
    for (const auto& variable : api::list(container, "env"))
      if (api::str(variable, "name") == "KUBERNETES_SERVICE_PORT" &&
          api::str(variable, "value") == kLocalApiPort)
        return remarks.losses.push_back(
            "Pod " + full_name_of(pod) +
            " reaches the API through port 6444 of its node, which mk does not have; give it the address and "
            "port of a server, or the --virtual-ip");
}

void review_second_networks(MigrationPlan& plan) {
  if (plan.to_do.options.flannel_backend == podnetwork::kNetworkPlugins) return;
  std::set<std::string> directories;
  std::vector<std::string> users;
  for (const auto& json : plan.cluster.pods) {
    const api::Object pod(json);
    directories.merge(podnetwork::mounted_cni_directories(pod));
    if (api::asks_for_second_network(pod)) users.push_back(full_name_of(json));
  }
  Remarks& remarks = plan.cluster.remarks;
  for (const std::string& directory : directories)
    remarks.notes.push_back("the CNI plugins that pods install, such as Multus, go on using " + directory +
                            " and their executables: keep both when you remove k3s. The addresses that "
                            "host-local has given to pods of k3s stay reserved in /var/lib/cni/networks");
  if (directories.empty() && !users.empty())
    remarks.losses.push_back(
        "no pod of this node installs Multus in /var/lib/rancher/k3s/agent/etc/cni/net.d or /etc/cni/net.d, "
        "so these would run without their second network: " +
        join(users, ", "));
}

}  // namespace

void review_node(MigrationPlan& plan) {
  Remarks& remarks = plan.cluster.remarks;
  if (std::string loss = unreachable_k3s_rules(plan.to_do.from); !loss.empty())
    remarks.losses.push_back(std::move(loss));
  review_kubelet_dir(plan);
  review_runtimes(plan);
  review_second_networks(plan);
  for (const auto& pod : plan.cluster.pods) review_api_address(pod, remarks);
}

}  // namespace mk::migration
