#include "volumes/volume.h"

// image volumes: the files of an image, which the pod's worker has pulled.
namespace mk::kubelet {

rt::Task<SetUp> sync_image(PodSite& site, Volume& volume, VolumeSource source) {
  if (volume.image.empty()) co_return Error(Reason::kServiceUnavailable, "its image is not on the node yet");
  const std::string dir = site.paths.volume("kubernetes.io~image", source.spec.name());
  MK_CO_TRY(co_await site.context.runtime.images->mount(volume.image, dir, site.first_user));
  volume.path = dir;
  co_return ok();
}

}  // namespace mk::kubelet
