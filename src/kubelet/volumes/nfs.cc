#include "volumes/file_systems.h"
#include "volumes/volume.h"

// nfs volumes, of pods and of claims.
namespace mk::kubelet {

rt::Task<SetUp> sync_nfs(PodSite& site, Volume& volume, VolumeSource source) {
  Json nfs =
      source.persistent ? *api::find(source.persistent.json(), "spec.nfs") : *api::find(source.spec, "nfs");
  if (api::flag(source.spec, "persistentVolumeClaim.readOnly")) nfs.as_object()["readOnly"] = true;
  const std::string dir = co_await mount_directory(site, "kubernetes.io~nfs", source);
  auto work = [nfs, options = mount_options(source.persistent), dir] { return mount_nfs(nfs, options, dir); };
  MK_CO_TRY(co_await mount_pool(site.context).run(std::move(work)));
  volume.path = dir;
  volume.remote = true;
  volume.read_only = api::flag(nfs, "readOnly");
  co_return ok();
}

}  // namespace mk::kubelet
