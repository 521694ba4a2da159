#include "volumes/claim_growth.h"
#include "volumes/csi/csi_volumes.h"
#include "volumes/volume.h"

// Volumes of CSI drivers, of pods and of claims.
namespace mk::kubelet {

rt::Task<SetUp> sync_csi(PodSite& site, Volume& volume, VolumeSource source) {
  VolumeContext& context = site.context;
  if (context.csi == nullptr) co_return Error(Reason::kInvalid, "this node has no CSI drivers");
  MK_CO_ASSIGN(CsiVolume wanted, csi_volume(source.pod, source.spec, source.persistent));
  volume.read_only = wanted.read_only;
  volume.relabel = true;
  if (volume.path.empty() || volume.republished) {
    CsiVolumes::Mounted mounted;
    const SetUp result = co_await context.csi->set_up(source.pod, wanted, mounted);
    if (!result.done()) co_return result;
    volume.path = mounted.path;
    volume.device = volume.device || wanted.block;
    volume.republished = volume.republished || mounted.republish;
  }
  // The driver may be restarting, or may learn to expand with its next version.
  if (source.claim || volume.republished) volume.look_again = context.clock.now() + kLookAgain;
  if (!source.claim || !context.csi->expands(wanted.driver)) co_return ok();
  Grow grow = [csi = context.csi, uid = site.paths.uid, wanted](std::int64_t bytes) {
    return csi->expand(uid, wanted, bytes);
  };
  co_return co_await grow_with_claim(context, volume, std::move(source), std::move(grow));
}

}  // namespace mk::kubelet
