#include <fmt/format.h>

#include <algorithm>

#include "mk/api/longhorn.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "rules.h"

namespace mk::doctor {

using api::Json;

namespace {

const Json* class_of(const Cluster& cluster, const Json& claim) {
  const auto wanted = api::str(claim, "spec.storageClassName");
  constexpr std::string_view kDefault = "storageclass.kubernetes.io/is-default-class";
  for (const Json& each : items(cluster, "classes")) {
    const bool is_default = entry(each, "metadata.annotations", kDefault) == "true";
    if (wanted.empty() ? is_default : api::str(each, "metadata.name") == wanted) return &each;
  }
  return nullptr;
}

// Its volume is made when a pod comes that uses it.
bool waits_for_pod(const Cluster& cluster, const Json& claim) {
  const Json* storage = class_of(cluster, claim);
  if (storage == nullptr || api::str(*storage, "volumeBindingMode") != "WaitForFirstConsumer") return false;
  for (const Json& pod : items(cluster, "pods")) {
    if (api::str(pod, "metadata.namespace") != api::str(claim, "metadata.namespace")) continue;
    for (const Json& volume : api::list(pod, "spec.volumes")) {
      if (api::str(volume, "persistentVolumeClaim.claimName") == api::str(claim, "metadata.name"))
        return false;
    }
  }
  return true;
}

std::string why_unbound(const Cluster& cluster, const Json& claim) {
  if (class_of(cluster, claim) != nullptr) return "";
  const Json* named = api::find(claim, "spec.storageClassName");
  if (named == nullptr) return ", because there is no default StorageClass";
  if (*named == "") return ", because storageClassName is empty, which requires a static PersistentVolume";
  return ", because there is no StorageClass " + std::string(api::str(claim, "spec.storageClassName"));
}

void examine_local_volumes(const Cluster& cluster, Findings& out) {
  using namespace api::volume;
  std::map<std::string_view, bool> is_ready;
  for (const Json& node : items(cluster, "nodes")) {
    is_ready[api::str(node, "metadata.name")] = api::condition_holds(node, "Ready");
    // A node's text never becomes part of a command.
    std::string paths(entry(node, "metadata.annotations", kLocalPathLeftovers).substr(0, 2000));
    std::ranges::replace(paths, '\n', ' ');
    if (!paths.empty())
      out.push_back({about("node", node), "it keeps the data of volumes that no longer exist: " + paths,
                     "mk kubectl get pv    # copy what you need from those directories on that machine, then "
                     "delete them",
                     "VolumeLeftOver"});
  }
  for (const Json& volume : items(cluster, "volumes")) {
    const auto node = entry(volume, "metadata.labels", kLocalPathNode);
    if (node.empty() || api::str(volume, "status.phase") != "Bound") continue;
    const auto ns = api::str(volume, "spec.claimRef.namespace"),
               claim = api::str(volume, "spec.claimRef.name");
    const std::string subject = fmt::format("volume claim {}/{}", ns, claim);
    const auto found = is_ready.find(node);
    const auto backup = entry(volume, "metadata.annotations", kLastBackup);
    if (const auto mode = entry(volume, "metadata.annotations", kRestore); !mode.empty()) {
      out.push_back({subject,
                     fmt::format("its data is being {}, and new pods wait for it",
                                 mode == kRestoreMove ? "moved" : "restored"),
                     "mk volume list", "VolumeRestoring"});
    } else if (cluster.lists.contains("nodes") && (found == is_ready.end() || !found->second)) {
      out.push_back(
          {subject,
           fmt::format("its only copy is on node {}, which is {}. A local volume does not move by itself, so "
                       "its pods wait. "
                       "If the machine is lost, {}",
                       node, found == is_ready.end() ? "not in the cluster" : "not Ready",
                       backup.empty()
                           ? "delete the claim and its pods to start empty elsewhere"
                           : fmt::format("delete its Node and run `mk backup restore --node {}`", node)),
           fmt::format("systemctl start mk    # on {}", node), "VolumeNodeUnavailable"});
    } else if (entry(volume, "metadata.annotations", kLocalPathData) == kDataMissing) {
      const auto local = api::str(volume, "spec.local.path");
      out.push_back(
          {subject,
           fmt::format(
               "its directory {} is missing on node {}, so its pods wait. Mount the disk that has it, or "
               "copy the data there from the former disk or a backup",
               local.empty() ? api::str(volume, "spec.hostPath.path") : local, node),
           !backup.empty()
               ? fmt::format("mk backup restore --node {}    # if that disk is lost; the backup is from {}",
                             node, backup)
               : fmt::format(
                     "mk kubectl annotate --overwrite pv {} {}={}    # only if the data is lost for good",
                     name_of(volume), kLocalPathData, kDataStartEmpty),
           "VolumeDataMissing"});
    }
  }
}

}  // namespace

Findings examine_storage(const Cluster& cluster) {
  Findings out = examine_mirrors(cluster);
  examine_local_volumes(cluster, out);
  for (const Json& each : items(cluster, "deployments")) {
    const api::Object deployment(each);
    if (api::lacks_longhorn_kubelet_directory(deployment))
      out.push_back({about("deployment", each), std::string(api::kLonghornKubeletProblem),
                     api::longhorn_kubelet_cure(deployment.ns(), deployment.name())});
  }
  for (const Json& claim : items(cluster, "claims")) {
    const auto phase = api::str(claim, "status.phase");
    const std::int64_t age = seconds_since(cluster, claim, "metadata.creationTimestamp");
    const std::string describe = "mk kubectl describe " + argument_of(claim, "pvc");
    if (phase == "Lost") {
      out.push_back(
          {about("volume claim", claim), "its PersistentVolume and the data on it are lost", describe});
    } else if (phase == "Pending" && age > kPatience && !waits_for_pod(cluster, claim)) {
      out.push_back({about("volume claim", claim),
                     "it has been unbound" + for_how_long(age) + why_unbound(cluster, claim), describe});
    }
  }
  return out;
}

}  // namespace mk::doctor
