#include "volumes/volume.h"

#include <fmt/core.h>

#include "mk/api/volume_matching.h"
#include "mk/base/c_string.h"
#include "mk/base/files.h"
#include "mk/host/mounter.h"

namespace mk::kubelet {

namespace {

constexpr VolumeType kApiFilesType{sync_api_files, true}, kEmptyDirType{sync_empty_dir}, kCsiType{sync_csi},
    kImageType{sync_image}, kHostPathType{sync_host_path}, kNfsType{sync_nfs}, kClaimType{sync_claim},
    kNodeStorageType{sync_node_storage};

}  // namespace

Result<const VolumeType*> type_of_volume(corev1::Volume volume) {
  if (volume.config_map() || volume.secret() || volume.downward_api() || volume.projected())
    return &kApiFilesType;
  if (volume.empty_dir()) return &kEmptyDirType;
  if (volume.csi()) return &kCsiType;
  if (volume.image()) return &kImageType;
  if (volume.host_path()) return &kHostPathType;
  if (volume.nfs()) return &kNfsType;
  if (volume.persistent_volume_claim() || volume.ephemeral()) return &kClaimType;
  return Error(Reason::kInvalid,
               "this volume type is not supported by mk; use emptyDir, hostPath, configMap, secret, "
               "downwardAPI, projected, image, nfs, csi or a claim");
}

Result<const VolumeType*> type_of_persistent(const api::Object& persistent) {
  const auto spec = corev1::PersistentVolume(persistent).spec();
  if (spec.csi()) return &kCsiType;
  if (spec.nfs()) return &kNfsType;
  if (spec.host_path() || spec.local()) return &kNodeStorageType;
  return Error(
      Reason::kInvalid,
      fmt::format("persistent volume \"{}\" is neither hostPath, local, nfs nor csi: mk mounts no others",
                  persistent.name()));
}

std::vector<std::string> mount_options(const api::Object& persistent) {
  return api::to_strings(corev1::PersistentVolume(persistent).spec().mount_options());
}

rt::Task<std::string> mount_directory(PodSite& site, const char* plugin, VolumeSource source) {
  const auto name = source.spec.name();
  std::string own = site.paths.volume(plugin, name);
  // Earlier releases mounted every volume under its name in the pod.
  auto look = [own] { return is_mounted_at(own); };
  const bool adopted = co_await site.context.pool.run(std::move(look));
  if (!source.persistent || adopted) co_return own;
  bool earlier = true;
  for (const auto other : corev1::Pod(source.pod).spec().volumes()) {
    earlier = earlier && other.name() != name;
    // The name is taken by another volume, or by an earlier use of the claim, perhaps with other options.
    if (other.name() == source.persistent.name() ||
        (earlier && api::volume::claim_of_volume(source.pod.name(), other) == source.claim.name()))
      co_return own;
  }
  co_return site.paths.volume(plugin, source.persistent.name());
}

bool has_started(const std::string& pod_root) {
  return file_exists(pod_root + "/etc/hosts");
}

PodPaths::PodPaths(const KubeletOptions& options, corev1::Pod pod)
    : uid(pod.metadata().uid()),
      root(options.data_dir + "/pods/" + path_component(uid)),
      etc(root + "/etc"),
      logs(options.log_dir + "/" +
           path_component(fmt::format("{}_{}_{}", pod.metadata().ns(), pod.metadata().name(), uid))) {}

std::string PodPaths::volume(std::string_view plugin, std::string_view name) const {
  return fmt::format("{}/volumes/{}/{}", root, plugin, path_component(name));
}
std::string PodPaths::container(std::string_view name) const {
  return fmt::format("{}/containers/{}", root, path_component(name));
}
std::string PodPaths::log(std::string_view container, std::uint32_t attempt) const {
  return fmt::format("{}/{}/{}.log", logs, path_component(container), attempt);
}
std::string PodPaths::termination(std::string_view name, std::uint32_t attempt) const {
  return fmt::format("{}/{}.termination", container(name), attempt);
}

}  // namespace mk::kubelet
