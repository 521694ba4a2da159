#include "mk/volumes/local_path.h"

#include <fmt/format.h>
#include <algorithm>

#include "mk/api/any_object.h"
#include "mk/api/editors/storagev1.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"
#include "mk/volumes/ephemeral.h"
#include "mk/volumes/location.h"
#include "mk/volumes/trash_entry.h"

namespace mk::volumes::localpath {

namespace corev1 = api::corev1;
namespace storagev1 = api::storagev1;

using api::Object;
using namespace api::volume;

namespace {

constexpr std::string_view kManagedBy = "app.kubernetes.io/managed-by";
constexpr std::string_view kEnforceCapacity = "enforceCapacity";

Error never(std::string why) {
  return Error(Reason::kInvalid, std::move(why));
}

Result<void> check_claim(const Object& claim, const Object& storage_class) {
  MK_TRY(check_plain_claim(claim));
  for (const auto& [name, value] : storagev1::StorageClass(storage_class).parameters()) {
    if (name != "nodePath" && name != "pathPattern" && name != "allowUnsafePathPattern" &&
        name != kEnforceCapacity && name != kRetentionParameter)
      return never(
          fmt::format("storage class parameter \"{}\" is not supported; use nodePath, pathPattern, "
                      "allowUnsafePathPattern, trashRetention or {}",
                      name, kEnforceCapacity));
    if (const auto valid = parse_retention(value); name == kRetentionParameter && !valid.ok())
      return Error(Reason::kInvalid,
                   fmt::format("storage class parameter {} {}", name, valid.error().message()));
    if (name == kEnforceCapacity && value != "true" && value != "false")
      return never(fmt::format(R"(storage class parameter {} must be "true" or "false")", name));
  }
  return ok();
}

// hostPath, or a local volume where the claim or else its class asks for one (k3s' annotations).
Result<void> set_source(api::Editor<corev1::PersistentVolume> volume, const Object& claim,
                        const Object& storage_class, const std::string& path) {
  auto type = to_lower(claim.annotation("volumeType"));
  if (type.empty()) type = to_lower(storage_class.annotation("defaultVolumeType"));
  if (!type.empty() && type != "local" && type != "hostpath")
    return never(fmt::format("volume type \"{}\" is not supported; use local or hostPath", type));
  (type == "local" ? volume.spec().local().path() : volume.spec().host_path().path()).set(path);
  if (type != "local") volume.spec().host_path().type().set(corev1::HostPathType::kDirectoryOrCreate);
  return ok();
}

// The directory for a class without nodePath. The path that k3s lists by itself is no choice of the owner.
Result<std::string> default_directory(const Object& storage_class, const Object& node, const Object& config,
                                      const std::vector<Object>& classes) {
  MK_ASSIGN(auto listed, configured_paths(config, storage_class.name(), node.name()));
  const auto folder = node.annotation(kLocalPathFolder);
  const std::string own = "/" + clean_path(folder).value_or("");
  std::erase(listed, "/var/lib/rancher/k3s/storage");
  for (const Object& each : classes)
    std::erase(listed, "/" + clean_path(storagev1::StorageClass(each).parameters()["nodePath"]).value_or(""));
  if (!listed.empty() && std::ranges::count(listed, own) == 0) return listed.front();
  return folder.starts_with('/') && own != "/" ? own : std::string(folder);
}

// The directory below which a class with nodePath keeps its volumes on this node.
Result<std::string> base_directory(const Object& storage_class, const Object& node, const Object& config) {
  const auto elsewhere = [&node](const std::string& why) {
    return Error(Reason::kServiceUnavailable, fmt::format("node \"{}\" {}", node.name(), why));
  };
  const auto wanted = storagev1::StorageClass(storage_class).parameters()["nodePath"];
  const std::string own = "/" + clean_path(node.annotation(kLocalPathFolder)).value_or("");
  const auto clean = clean_path(wanted);
  if (!wanted.starts_with('/') || !clean.ok())
    return never(fmt::format("nodePath \"{}\" must be an absolute path below / without \"..\"", wanted));
  const std::string path = "/" + *clean;
  if (path == own) return path;
  MK_ASSIGN(const auto listed, configured_paths(config, storage_class.name(), node.name()));
  if (std::ranges::count(listed, path) > 0) return path;
  return elsewhere(
      fmt::format("does not have the nodePath {}; add it to nodePathMap in the ConfigMap kube-system/{}",
                  path, kConfigName));
}

}  // namespace

Object storage_class() {
  api::Draft<storagev1::StorageClass> draft;
  draft.set_kind();
  draft.metadata().name().set(kClassName);
  draft.metadata().labels()[kManagedBy].set("mk");
  draft.metadata().annotations()["storageclass.kubernetes.io/is-default-class"].set("true");
  draft.metadata().annotations()["defaultVolumeType"].set("local");
  draft.provisioner().set(kLocalPath);
  draft.reclaim_policy().set(corev1::PersistentVolumeReclaimPolicy::kDelete);
  draft.volume_binding_mode().set(storagev1::VolumeBindingMode::kWaitForFirstConsumer);
  draft.allow_volume_expansion().set(true);
  return draft.finish();
}

bool packaged(const Object& storage_class) {
  return storage_class.label(kManagedBy) == "mk";
}

Object upgraded(const Object& storage_class) {
  const auto expansion = storagev1::StorageClass(storage_class).allow_volume_expansion();
  if (!packaged(storage_class) || expansion.is_true() || expansion.is_false()) return {};
  api::Draft<storagev1::StorageClass> out(storage_class);
  out.allow_volume_expansion().set(true);
  if (storage_class.annotation("defaultVolumeType") == "hostPath")
    out.metadata().annotations()["defaultVolumeType"].set("local");
  return out.finish();
}

std::string volume_name(const Object& claim) {
  return "pvc-" + std::string(claim.uid());
}

bool is_of_earlier_namespace(const Object& volume, const Object& space) {
  if (const auto uid = volume.find_annotation(kNamespaceUid)) return *uid != space.uid();
  return api::metadata_of(volume).creation_timestamp() < api::metadata_of(space).creation_timestamp();
}

Result<void> check_plain_claim(const Object& claim) {
  for (const auto mode : corev1::PersistentVolumeClaim(claim).spec().access_modes()) {
    if (mode != corev1::PersistentVolumeAccessMode::kReadWriteOnce &&
        mode != corev1::PersistentVolumeAccessMode::kReadWriteOncePod)
      return never(
          "only support ReadWriteOnce and ReadWriteOncePod access modes: a directory is on one node");
  }
  if (corev1::PersistentVolumeClaim(claim).spec().selector())
    return never("claim.spec.selector is not supported");
  if (corev1::PersistentVolumeClaim(claim).spec().data_source_ref())
    return never("volumes cannot be made from a data source");
  if (corev1::PersistentVolumeClaim(claim).spec().volume_mode().value_or(
          corev1::PersistentVolumeMode::kFilesystem) != corev1::PersistentVolumeMode::kFilesystem)
    return never("block volumes are not supported");
  return ok();
}

void fit_to_claim(api::Editor<corev1::PersistentVolume> volume, const Object& claim,
                  const Object& storage_class) {
  if (const auto retention = storagev1::StorageClass(storage_class).parameters()[kRetentionParameter];
      !retention.empty())
    volume.metadata().annotations()[kTrashRetention].set(retention);
  if (is_ephemeral_claim(claim)) volume.metadata().annotations()[kEphemeralMark].set(claim.uid());
  volume.spec().access_modes().set(corev1::PersistentVolumeClaim(claim).spec().access_modes());
  volume.spec().capacity()["storage"].set(
      corev1::PersistentVolumeClaim(claim).spec().resources().requests()["storage"].value_or(
          api::Quantity()));
  volume.spec().volume_mode().set(corev1::PersistentVolumeMode::kFilesystem);
  volume.spec().storage_class_name().set(storage_class.name());
  volume.spec().persistent_volume_reclaim_policy().set(
      storagev1::StorageClass(storage_class)
          .reclaim_policy()
          .value_or(corev1::PersistentVolumeReclaimPolicy::kDelete));
  set_claim_reference(volume.spec().claim_ref(), claim);
}

Result<Object> plan_volume(const Object& claim, const Object& storage_class, const Object& node,
                           const Object& config, const std::vector<Object>& classes) {
  MK_TRY(check_claim(claim, storage_class));
  std::string folder(node.annotation(kLocalPathFolder));
  if (folder.empty())
    return Error(Reason::kServiceUnavailable,
                 fmt::format("node \"{}\" keeps no local volumes (it has no annotation {})", node.name(),
                             kLocalPathFolder));
  api::Draft<corev1::PersistentVolume> volume;
  volume.set_kind();
  const auto metadata = volume.metadata();
  metadata.name().set(volume_name(claim));
  metadata.finalizers().append().set(kLocalPathFinalizer);
  metadata.labels()[kLocalPathNode].set(node.name());
  metadata.annotations()[kProvisionedBy].set(kLocalPath);
  if (storagev1::StorageClass(storage_class).parameters()[kEnforceCapacity] == "true")
    metadata.annotations()[kLocalPathQuota].set("true");
  auto directory = directory_of(claim, storage_class);
  if (!directory.ok()) return std::move(directory).error().wrap("pathPattern");
  const auto parameters = storagev1::StorageClass(storage_class).parameters();
  MK_ASSIGN(folder, parameters["nodePath"].empty() ? default_directory(storage_class, node, config, classes)
                                                   : base_directory(storage_class, node, config));
  if (parameters.size() > (parameters.contains(kRetentionParameter) ? 1U : 0U))
    metadata.annotations()[kLocalPathFolder].set(folder);

  MK_TRY(set_source(volume, claim, storage_class, folder + "/" + *directory));
  fit_to_claim(volume, claim, storage_class);
  require_hosts(volume.spec().node_affinity(), {std::string(node.label("kubernetes.io/hostname"))});
  return volume.finish();
}

}  // namespace mk::volumes::localpath
