#include "volumes/volume.h"

#include <fmt/core.h>

#include "files/mounter.h"
#include "mk/api/volume_matching.h"
#include "mk/base/files.h"

namespace mk::kubelet {

namespace {

constexpr VolumeType kTypes[] = {{"configMap", sync_api_files, true},
                                 {"secret", sync_api_files, true},
                                 {"downwardAPI", sync_api_files, true},
                                 {"projected", sync_api_files, true},
                                 {"emptyDir", sync_empty_dir},
                                 {"csi", sync_csi},
                                 {"image", sync_image},
                                 {"hostPath", sync_host_path},
                                 {"nfs", sync_nfs},
                                 {"persistentVolumeClaim", sync_claim},
                                 {"ephemeral", sync_claim}};

constexpr VolumeType kPersistentTypes[] = {
    {"csi", sync_csi}, {"nfs", sync_nfs}, {"hostPath", sync_node_storage}, {"local", sync_node_storage}};

}  // namespace

Result<const VolumeType*> type_of_volume(const Json& volume) {
  for (const VolumeType& type : kTypes)
    if (api::find(volume, type.field) != nullptr) return &type;
  return Error(Reason::kInvalid,
               "this volume type is not supported by mk; use emptyDir, hostPath, configMap, secret, "
               "downwardAPI, projected, image, nfs, csi or a claim");
}

Result<const VolumeType*> type_of_persistent(const api::Object& persistent) {
  const JsonObject& spec = api::object(persistent.json(), "spec");
  for (const VolumeType& type : kPersistentTypes)
    if (spec.contains(type.field)) return &type;
  return Error(
      Reason::kInvalid,
      fmt::format("persistent volume \"{}\" is neither hostPath, local, nfs nor csi: mk mounts no others",
                  persistent.name()));
}

std::vector<std::string> mount_options(const api::Object& persistent) {
  std::vector<std::string> out;
  if (!persistent) return out;
  for (const Json& option : api::list(persistent.json(), "spec.mountOptions"))
    if (option.is_string()) out.emplace_back(std::string_view(option.get_string()));
  return out;
}

rt::Task<std::string> mount_directory(PodSite& site, const char* plugin, VolumeSource source) {
  const auto name = api::str(source.spec, "name");
  std::string own = site.paths.volume(plugin, name);
  // Earlier releases mounted every volume under its name in the pod.
  auto look = [own] { return is_mounted_at(own); };
  const bool adopted = co_await site.context.pool.run(std::move(look));
  if (!source.persistent || adopted) co_return own;
  bool earlier = true;
  for (const Json& other : api::list(source.pod.json(), "spec.volumes")) {
    earlier = earlier && api::str(other, "name") != name;
    // The name is taken by another volume, or by an earlier use of the claim, perhaps with other options.
    if (api::str(other, "name") == source.persistent.name() ||
        (earlier && api::volume::claim_of_volume(source.pod.name(), other) == source.claim.name()))
      co_return own;
  }
  co_return site.paths.volume(plugin, source.persistent.name());
}

bool has_started(const std::string& pod_root) {
  return file_exists(pod_root + "/etc/hosts");
}

rt::BlockingPool& mount_pool(VolumeContext& context) {
  return context.mounts != nullptr ? *context.mounts : context.pool;
}

PodPaths::PodPaths(const KubeletOptions& options, const Json& pod)
    : uid(api::str(pod, "metadata.uid")),
      root(options.data_dir + "/pods/" + uid),
      etc(root + "/etc"),
      logs(fmt::format("{}/{}_{}_{}", options.log_dir, api::str(pod, "metadata.namespace"),
                       api::str(pod, "metadata.name"), uid)) {}

std::string PodPaths::volume(std::string_view plugin, std::string_view name) const {
  return fmt::format("{}/volumes/{}/{}", root, plugin, name);
}
std::string PodPaths::container(std::string_view name) const {
  return fmt::format("{}/containers/{}", root, name);
}
std::string PodPaths::log(std::string_view container, std::uint32_t attempt) const {
  return fmt::format("{}/{}/{}.log", logs, container, attempt);
}
std::string PodPaths::termination(std::string_view name, std::uint32_t attempt) const {
  return fmt::format("{}/{}.termination", container(name), attempt);
}

}  // namespace mk::kubelet
