#include "credential_limits.h"

#include <fmt/core.h>

#include <algorithm>

#include "admin.h"
#include "mk/api/pods.h"
#include "mk/api/volume_matching.h"
#include "mk/apiserver/pod_security.h"
#include "mk/base/strings.h"
#include "mk/volumes/placement.h"
#include "mk/volumes/plan.h"

namespace mk::cmd {
namespace {

constexpr const char* kEnforceLabel = "pod-security.kubernetes.io/enforce";
constexpr const char* kOtherNamespace = "Choose another namespace, or --role view";

std::string namespace_path(const std::string& ns) {
  return "/api/v1/namespaces/" + url_encode(ns);
}

// What the namespace holds already, and Pod Security would not take away.
Result<std::vector<Escape>> escapes_by_content(const KubeconfigChoice& kubeconfig, const std::string& ns) {
  std::vector<Escape> out;
  if (ns.starts_with("kube-")) {
    out.push_back({fmt::format("the namespace {} belongs to the control plane", ns), kOtherNamespace});
    return out;
  }
  const auto charts = list_objects(
      kubeconfig, fmt::format("/apis/helm.cattle.io/v1/namespaces/{}/helmcharts", url_encode(ns)));
  if (!charts.ok() && !charts.error().is(Reason::kNotFound)) return charts.error();
  if (charts.ok() && !charts->empty())
    out.push_back(
        {fmt::format("the HelmChart {} is installed by an administrator's service account in its namespace",
                     charts->front().key().str()),
         kOtherNamespace});
  MK_ASSIGN(const auto pods, list_objects(kubeconfig, namespace_path(ns) + "/pods"));
  for (const api::Object& pod : pods) {
    const std::string violations = apiserver::baseline_violations(pod);
    if (violations.empty() || api::has_ended(api::corev1::Pod(pod))) continue;
    out.push_back({fmt::format("the pod {} can reach its node ({})", pod.key().str(), violations),
                   "Move its application to a namespace of its own, or choose --role view"});
    break;
  }
  return out;
}

// Pod Security does not judge claims, and each namespace can claim a volume that is not reserved. Only a node
// could tell what a directory that mk has not made contains, or where its links lead.
Result<std::vector<Escape>> escapes_by_volumes(const KubeconfigChoice& kubeconfig, const RoleGrant& grant) {
  MK_ASSIGN(const auto all, list_objects(kubeconfig, "/api/v1/persistentvolumes"));
  std::vector<Escape> out;
  for (const api::Object& volume : all) {
    const std::string path = mk::volumes::directory_of(volume);
    const std::string ns(api::corev1::PersistentVolume(volume).spec().claim_ref().ns());
    const bool is_reachable = ns.empty() || std::ranges::count(grant.namespaces, ns) > 0;
    const bool has_only_own_files = !volume.annotation(api::volume::kProvisionedBy).empty() &&
                                    volume.annotation(mk::volumes::kHoldsServerFiles).empty();
    if (path.empty() || !is_reachable || has_only_own_files) continue;
    out.push_back({fmt::format("the PersistentVolume {} gives the directory {} of a node to {}",
                               volume.name(), path, ns.empty() ? "any claim" : "namespace " + ns),
                   "Bind that volume in another namespace, delete it, or choose --role view"});
  }
  return out;
}

enum class HostAccess { kAdmitted, kRefused };

// Only the server knows its default level and its exemptions, so it judges a pod in a dry run.
Result<HostAccess> try_host_access(const KubeconfigChoice& kubeconfig, const std::string& ns) {
  constexpr const char* kPod = R"({"metadata": {"generateName": "mk-kubeconfig-"}, "spec": {
      "volumes": [{"name": "host", "hostPath": {"path": "/"}}], "containers": [{"name": "c", "image": "none"}]}})";
  const auto tried = ask_server(kubeconfig, Question{"POST", namespace_path(ns) + "/pods?dryRun=All", kPod});
  if (tried.ok()) return HostAccess::kAdmitted;
  if (!tried.error().is(Reason::kForbidden) && !tried.error().is(Reason::kInvalid)) return tried.error();
  // A quota or a webhook may refuse this pod and admit another. The status has no field for the plugin.
  const bool is_by_pod_security = tried.error().message().find("violates PodSecurity") != std::string::npos;
  return is_by_pod_security ? HostAccess::kRefused : HostAccess::kAdmitted;
}

Escape escape_by_new_pod(const api::Object& ns) {
  const std::string_view level = ns.label(kEnforceLabel);
  if (level == "baseline" || level == "restricted")
    return {
        fmt::format(
            "Pod Security does not refuse a pod with a hostPath in namespace {}, in spite of its label",
            ns.name()),
        "Check that the plugin PodSecurity is on and has no exemption for this namespace or user, and that "
        "the namespace has its service account `default`"};
  return {fmt::format("the namespace {} admits pods that take over their node", ns.name()),
          "This command makes the namespace refuse such pods",
          AdviceStep::on_cluster("mk kubectl label --overwrite namespace {} {}=baseline",
                                 {ns.name(), kEnforceLabel})};
}

}  // namespace

Result<AccessPolicy> read_access_policy(const KubeconfigChoice& kubeconfig) {
  const std::string rbac = "/apis/rbac.authorization.k8s.io/v1/";
  AccessPolicy out;
  MK_ASSIGN(out.cluster_roles, list_objects(kubeconfig, rbac + "clusterroles"));
  MK_ASSIGN(out.roles, list_objects(kubeconfig, rbac + "roles"));
  for (const char* resource : {"clusterrolebindings", "rolebindings"}) {
    MK_ASSIGN(const auto bindings, list_objects(kubeconfig, rbac + resource));
    out.bindings.insert(out.bindings.end(), bindings.begin(), bindings.end());
  }
  return out;
}

Result<std::vector<Escape>> find_escapes(const KubeconfigChoice& kubeconfig, const AccessPolicy& policy,
                                         const RoleGrant& grant) {
  if (grant.is_unlimited()) return std::vector<Escape>();
  std::vector<Escape> out = escapes_by_role(policy, grant);
  if (!out.empty()) return out;
  if (!controls_namespaces(policy, grant)) return escapes_by_bindings(policy, grant);
  for (const std::string& ns : grant.namespaces) {
    MK_ASSIGN(const auto found, escapes_by_content(kubeconfig, ns));
    out.insert(out.end(), found.begin(), found.end());
  }
  if (out.empty()) out = escapes_by_bindings(policy, grant);
  if (!out.empty()) return out;
  MK_ASSIGN(out, escapes_by_volumes(kubeconfig, grant));
  if (!out.empty()) return out;
  for (const std::string& ns : grant.namespaces) {
    MK_ASSIGN(const api::Json described, ask_server(kubeconfig, Question{"GET", namespace_path(ns)}));
    MK_ASSIGN(const HostAccess access, try_host_access(kubeconfig, ns));
    if (access == HostAccess::kAdmitted) out.push_back(escape_by_new_pod(api::Object(described)));
  }
  return out;
}

}  // namespace mk::cmd
