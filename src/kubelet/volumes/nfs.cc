#include "volumes/file_systems.h"
#include "volumes/volume.h"

// nfs volumes, of pods and of claims.
namespace mk::kubelet {

rt::Task<SetUp> sync_nfs(PodSite& site, Volume& volume, VolumeSource source) {
  // The node makes the connection, so the rules that confine pods do not see it.
  if (site.context.options.admit_to_copy)
    co_return Error(Reason::kForbidden,
                    "a trial cluster mounts no NFS share, because its original may use it");
  const auto spec =
      source.persistent ? corev1::PersistentVolume(source.persistent).spec().nfs() : source.spec.nfs();
  const NfsExport nfs{std::string(spec.server()), std::string(spec.path()),
                      spec.read_only() || source.spec.persistent_volume_claim().read_only()};
  const std::string dir = co_await mount_directory(site, "kubernetes.io~nfs", source);
  auto work = [nfs, options = mount_options(source.persistent), dir] { return mount_nfs(nfs, options, dir); };
  MK_CO_TRY(co_await site.context.pool.run(std::move(work)));
  volume.path = dir;
  volume.remote = true;
  volume.read_only = nfs.read_only;
  co_return ok();
}

}  // namespace mk::kubelet
