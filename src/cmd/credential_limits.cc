#include "credential_limits.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "admin.h"
#include "mk/api/pods.h"
#include "mk/api/record.h"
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

std::string as_directory(std::string_view path) {
  return (std::filesystem::path(path) / "").lexically_normal().string();
}

// Any other directory may have keys, or files that root runs.
bool is_data_directory(const std::string& directory) {
  return std::ranges::any_of(
      std::array{"/data/", "/media/", "/mnt/", "/srv/"},
      [&directory](const char* each) { return directory.starts_with(each) && directory != each; });
}

// An item of GET /mk/v1/backup has the first field, and the record of a destination the second.
struct NamedDestination {
  std::string destination = {}, address = {};

  static void fields(auto&& field) {
    field("destination", &NamedDestination::destination);
    field("address", &NamedDestination::address);
  }
};

// The directories of mk itself: the backup destinations that this server or a record names, and the nodes'
// storage, with the data directory around it.
Result<std::vector<std::string>> directories_of_mk(const KubeconfigChoice& kubeconfig) {
  MK_ASSIGN(const auto configured, list_objects(kubeconfig, "/mk/v1/backup"));
  MK_ASSIGN(const auto records,
            list_objects(kubeconfig,
                         namespace_path("kube-system") + "/configmaps?labelSelector=mk.io/backup-record"));
  MK_ASSIGN(const auto nodes, list_objects(kubeconfig, "/api/v1/nodes"));
  std::vector<std::string> out;
  const auto parse = [](std::string_view text) {
    return api::record::parse<NamedDestination>(text, charged_data()).value_or(NamedDestination());
  };
  for (const api::Object& each : configured) out.push_back(parse(each.bytes().view()).destination);
  for (const api::Object& each : records)
    out.push_back(parse(api::corev1::ConfigMap(each).data()["record"]).address);
  for (const api::Object& node : nodes) {
    const std::filesystem::path storage(node.annotation(api::volume::kLocalPathFolder));
    out.insert(out.end(), {storage, storage.parent_path() / "server", storage.parent_path() / "agent"});
  }
  for (std::string& each : out) each = as_directory(each.starts_with("file://") ? each.substr(7) : each);
  std::erase_if(out, [](const std::string& each) { return !each.starts_with('/'); });
  return out;
}

// Pod Security does not judge claims, and each namespace can claim a volume that is not reserved.
Result<std::vector<Escape>> escapes_by_volumes(const KubeconfigChoice& kubeconfig, const RoleGrant& grant) {
  using namespace api::volume;
  MK_ASSIGN(const auto all, list_objects(kubeconfig, "/api/v1/persistentvolumes"));
  const auto namespace_of = [](const api::Object& volume) {
    return api::corev1::PersistentVolume(volume).spec().claim_ref().ns();
  };
  const auto is_reachable = [&](const api::Object& volume) {
    return namespace_of(volume).empty() || std::ranges::count(grant.namespaces, namespace_of(volume)) > 0;
  };
  MK_ASSIGN(const auto own, directories_of_mk(kubeconfig));
  std::vector<std::string> foreign = own;  // and those with the data of other namespaces
  for (const api::Object& volume : all)
    if (!is_reachable(volume)) foreign.push_back(as_directory(mk::volumes::directory_of(volume)));
  std::vector<Escape> out;
  for (const api::Object& volume : all) {
    const std::string path = mk::volumes::directory_of(volume), directory = as_directory(path);
    if (path.empty() || !is_reachable(volume)) continue;
    const bool is_made_for_claim = !volume.annotation(kProvisionedBy).empty();
    const bool encloses_others = !volume.annotation(mk::volumes::kHoldsServerFiles).empty() ||
                                 std::ranges::any_of(foreign, [&directory](const std::string& each) {
                                   return each.starts_with(directory);
                                 });
    const bool lies_in_mk = std::ranges::any_of(
        own, [&directory](const std::string& each) { return directory.starts_with(each); });
    const bool is_apart = is_made_for_claim || (is_data_directory(directory) && !lies_in_mk);
    if (is_apart && !encloses_others) continue;
    out.push_back(
        {fmt::format(
             "the PersistentVolume {} gives the directory {} of a node to {}", volume.name(), path,
             namespace_of(volume).empty() ? "any claim" : fmt::format("namespace {}", namespace_of(volume))),
         "Give the volume a directory of its own below /srv, /mnt, /media or /data, bind it in another "
         "namespace, or choose --role view"});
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
