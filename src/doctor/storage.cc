#include "mk/api/longhorn.h"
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

}  // namespace

Findings examine_storage(const Cluster& cluster) {
  Findings out;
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
