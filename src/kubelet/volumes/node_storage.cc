#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "volumes/file_systems.h"
#include "volumes/host_path.h"
#include "volumes/local_path.h"
#include "volumes/loop_device.h"
#include "volumes/ownership.h"
#include "volumes/volume.h"

// PersistentVolumes of type hostPath and local: a folder of the node or a file system that it mounts; or a
// block device, for which a file may stand.
namespace mk::kubelet {

using namespace api::volume;

namespace {

// A missing path usually means that its disk is not mounted. Creating it would put the data on another disk.
Result<void> check_local_directory(const std::string& path) {
  if (prepare_host_path(path, "Directory").ok()) return ok();
  return Error(
      Reason::kInvalid,
      "path \"" + path +
          (file_exists(path) ? "\" is neither a directory nor a block device"
                             : "\" does not exist; mount its disk or create the directory on the node"));
}

// What a directory or file on the node needs before it can be mounted.
Result<void> prepare_on_node(const Json& volume, bool local_path, std::optional<std::int64_t> gid) {
  if (api::find(volume, "spec.local") != nullptr) {
    const std::string path(api::str(volume, "spec.local.path"));
    MK_TRY(local_path ? make_local_path(path) : check_local_directory(path));
    return gid ? own_by_group(path, *gid) : ok();
  }
  const std::string path(api::str(volume, "spec.hostPath.path")),
      type(api::str(volume, "spec.hostPath.type"));
  if (local_path) return make_local_path(path);
  MK_TRY(prepare_host_path(path, type.empty() ? "DirectoryOrCreate" : type));
  return gid ? own_by_group(path, *gid) : ok();
}

// Each pod has a mount of its own, which goes with its folder; to the kernel they are one file system.
rt::Task<Result<std::string>> mount_for_pod(PodSite& site, VolumeSource source, std::string device,
                                            std::optional<std::int64_t> gid) {
  const std::string dir = site.paths.volume("kubernetes.io~local-volume", api::str(source.spec, "name"));
  const Json& pod = source.pod.json();
  const bool lazily = api::str(pod, "spec.securityContext.fsGroupChangePolicy") == "OnRootMismatch";
  const FileSystem wanted{std::string(api::str(source.persistent.json(), "spec.local.fsType")),
                          mount_options(source.persistent)};
  auto work = [device, wanted, dir, gid, lazily]() -> Result<void> {
    MK_TRY(mount_device(device, wanted, dir));
    const bool owned = !gid || (lazily && owned_by_group(dir, *gid));
    return owned ? ok() : own_tree_by_group(dir, *gid);
  };
  MK_CO_TRY(co_await mount_pool(site.context).run(std::move(work)));
  co_return dir;
}

}  // namespace

rt::Task<SetUp> sync_node_storage(PodSite& site, Volume& volume, VolumeSource source) {
  const Json& persistent = source.persistent.json();
  const std::string path(api::str(persistent, "spec.hostPath.path", api::str(persistent, "spec.local.path")));
  if (api::str(persistent, "spec.volumeMode") == "Block") {
    auto attach = [path, name = std::string(api::str(source.spec, "name")),
                   root = site.paths.root]() -> Result<std::string> {
      if (prepare_host_path(path, "BlockDevice").ok()) return path;
      MK_TRY(prepare_host_path(path, "File"));
      return attach_loop_device(root, name, path);
    };
    MK_CO_ASSIGN(volume.path, co_await site.context.pool.run(std::move(attach)));
    volume.device = true;
    co_return ok();
  }
  const auto gid = volume.read_only ? std::nullopt : fs_group(source.pod.json());
  if (api::find(persistent, "spec.local") != nullptr && prepare_host_path(path, "BlockDevice").ok()) {
    MK_CO_ASSIGN(volume.path, co_await mount_for_pod(site, std::move(source), path, gid));
    co_return ok();
  }
  auto work = [persistent, gid, local_path = !source.persistent.label(kLocalPathNode).empty()] {
    return prepare_on_node(persistent, local_path, gid);
  };
  MK_CO_TRY(co_await site.context.pool.run(std::move(work)));
  volume.path = path;
  co_return ok();
}

}  // namespace mk::kubelet
