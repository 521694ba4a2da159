#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>

#include "context/events.h"
#include "mk/api/host_path_marks.h"
#include "mk/api/mirror.h"
#include "mk/api/places.h"
#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "mk/host/mounter.h"
#include "mk/volumes/placement.h"
#include "volumes/claim_growth.h"
#include "volumes/file_systems.h"
#include "volumes/host_path.h"
#include "volumes/host_path_records.h"
#include "volumes/local_directory.h"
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

constexpr char kLocalPlugin[] = "kubernetes.io~local-volume";

bool is_block_device(const std::string& path) {
  return prepare_host_path(path, "BlockDevice").ok();
}

// Containers use the directory itself, with the mounts below it. The bind mount is for backup tools.
Result<void> show_in_pod_directory(Mounter& mounter, const std::string& path, const std::string& target) {
  if (is_mounted_at(target)) return ok();
  const UniqueFd directory(sys::open(path, O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (!directory) return sys_error("open", path);
  MK_TRY(make_dirs(target, 0750));
  return mounter.bind_fd(directory.get(), target, Mounter::Propagation::kFromSource);
}

bool has_running_user(const std::string& pods, std::string_view persistent) {
  for (const auto& uid : names_in(pods))
    if (has_started(pods + uid) &&
        file_exists(fmt::format("{}{}/volumes/{}/{}", pods, uid, kLocalPlugin, persistent)))
      return true;
  return false;
}

// Files do not change their group under a running pod, be it this one after a restart of the kubelet or
// another. Returns the volume's group if that is not the pod's for this reason.
Result<std::optional<std::int64_t>> own_local_volume(const PodPaths& paths, corev1::Pod pod,
                                                     std::string_view persistent, const std::string& path) {
  std::optional<std::int64_t> other_group;
  const auto gid = fs_group(pod);
  if (!gid || has_started(paths.root)) return other_group;
  struct stat info;
  if (!has_running_user(paths.root.substr(0, paths.root.rfind('/') + 1), persistent))
    MK_TRY(apply_fs_group(real_path(path), pod));
  else if (sys::stat(path, &info) == 0 && info.st_gid != static_cast<gid_t>(*gid))
    other_group = info.st_gid;
  return other_group;
}

// Each pod has a mount of its own, which goes with its folder; to the kernel they are one file system.
rt::Task<Result<void>> mount_local(PodSite& site, Volume& volume, VolumeSource source, std::string path) {
  const std::string dir = co_await mount_directory(site, kLocalPlugin, source);
  const FileSystem wanted{std::string(corev1::PersistentVolume(source.persistent).spec().local().fs_type()),
                          mount_options(source.persistent), volume.read_only};
  auto mount = [path, wanted, dir, &mounter = site.context.mounter]() -> Result<std::string> {
    if (is_block_device(path)) {
      MK_TRY(mount_device(path, wanted, dir));
      return dir;
    }
    MK_TRY(check_local_directory(path));
    MK_TRY(wanted.options.empty() ? show_in_pod_directory(mounter, path, dir)
                                  : bind_with_options(path, wanted.options, dir));
    return wanted.options.empty() ? path : dir;
  };
  MK_CO_ASSIGN(const std::string mounted, co_await site.context.pool.run(std::move(mount)));
  if (!volume.read_only) {
    auto own = [paths = site.paths, pod = source.pod, name = volume.persistent, mounted] {
      return own_local_volume(paths, pod, name, mounted);
    };
    MK_CO_ASSIGN(const auto other_group, co_await site.context.pool.run(std::move(own)));
    if (other_group)
      site.context.events.pod(
          source.pod, "Warning", "AlreadyMountedVolume",
          fmt::format(
              "Volume {} keeps the group {} instead of the pod's fsGroup, because another pod is using it",
              volume.persistent, *other_group));
  }
  volume.path = mounted;
  co_return ok();
}

rt::Task<Result<void>> set_up_node_storage(PodSite& site, Volume& volume, VolumeSource source,
                                           std::string path) {
  const corev1::PersistentVolume persistent = source.persistent;
  if (persistent.spec().volume_mode() == corev1::PersistentVolumeMode::kBlock) {
    auto attach = [path, name = std::string(source.spec.name()),
                   root = site.paths.root]() -> Result<std::string> {
      if (is_block_device(path)) return path;
      MK_TRY(prepare_host_path(path, "File"));
      return attach_loop_device(root, name, path);
    };
    MK_CO_ASSIGN(volume.path, co_await site.context.pool.run(std::move(attach)));
    volume.device = true;
    co_return ok();
  }
  if (volumes::names_trash(path))
    co_return Error(Reason::kInvalid, fmt::format("path \"{}\" is in the trash", path));
  // The claim is gone when its volume is deleted. An entry can do without it, so a full disk stops no pod.
  auto keep = [trash = trash_of(site.context.options), object = source.persistent, claim = source.claim] {
    return trash.keep_claim(object, claim);
  };
  if (source.claim) (void)co_await site.context.pool.run(std::move(keep));
  auto note_use = [directory = LocalDirectory(site.context.options, source.persistent)] {
    return directory.note_use();
  };
  if (!source.persistent.label(kLocalPathNode).empty()) {
    MK_CO_TRY(co_await prepare_local_directory(site.context, source.persistent));
    volume.has_quota = volume_quota_of(source.persistent).has_value();
  } else if (const auto host = persistent.spec().host_path();
             host ? api::places::may_hold_data(host) : api::places::differs_by_node(source.persistent)) {
    // It may be in no backup, and the type of a hostPath may create an empty substitute.
    const api::places::Place place{api::places::Place::Kind::kHostPath, api::places::normal_path(path),
                                   !volume.read_only};
    if (path.starts_with('/') && !has_nul(path)) {
      MK_CO_TRY(co_await site.context.pool.run(std::move(note_use)));
      MK_CO_TRY(co_await admit_host_path(site.context, place));
    }
  } else if (!api::mirror::record_of(source.persistent) && !api::places::is_system_path(path)) {
    MK_CO_TRY(co_await site.context.pool.run(std::move(note_use)));
  }
  if (source.persistent.find_annotation(api::places::kAwaitedMounts))
    MK_CO_TRY(co_await site.context.pool.run(std::bind_front(check_awaited_mounts, source.persistent)));
  // Other hostPath volumes belong to the host. A directory of local-path was created for its claim.
  volume.relabel = persistent.spec().local() || (!source.persistent.label(kLocalPathNode).empty() &&
                                                 !api::places::is_adopted(source.persistent));
  if (persistent.spec().local()) co_return co_await mount_local(site, volume, std::move(source), path);
  auto check = [path, type = std::string(persistent.spec().host_path().type().text())] {
    return prepare_host_path(path, type);
  };
  MK_CO_TRY(co_await site.context.pool.run(std::move(check)));
  volume.path = path;
  co_return ok();
}

// Only a file system on a device has anything to grow.
rt::Task<PluginReply> grow_local(VolumeContext& context, const Volume& volume, std::string path) {
  auto work = [path, target = volume.path, raw = volume.device] {
    return !raw && is_block_device(path) ? grow_file_system(path, target) : ok();
  };
  const auto grown = co_await context.pool.run(std::move(work));
  if (grown.ok()) co_return PluginReply{RpcCode::kOk, std::string()};
  co_return PluginReply{RpcCode::kInternal, grown.error()};
}

}  // namespace

rt::Task<SetUp> sync_node_storage(PodSite& site, Volume& volume, VolumeSource source) {
  const corev1::PersistentVolume persistent = source.persistent;
  const std::string path(volumes::directory_of(source.persistent));
  if (volume.path.empty()) MK_CO_TRY(co_await set_up_node_storage(site, volume, source, path));
  // Claims of local-path grow without a pod (LocalPaths), and mirrored volumes in their own module.
  if (!persistent.spec().local() || !source.persistent.label(kLocalPathNode).empty() ||
      api::mirror::record_of(source.persistent))
    co_return ok();
  volume.look_again = site.context.clock.now() + kLookAgain;
  Grow grow = [&site, &volume, path](std::int64_t) { return grow_local(site.context, volume, path); };
  co_return co_await grow_with_claim(site.context, volume, std::move(source), std::move(grow));
}

}  // namespace mk::kubelet
