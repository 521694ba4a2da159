#include "volumes/claim_growth.h"
#include "volumes/csi/csi_volumes.h"
#include "volumes/volume.h"

// Volumes of CSI drivers, of pods and of claims.
namespace mk::kubelet {

namespace {
constexpr auto kLookAgain = std::chrono::seconds(60);  // as often as Kubernetes' kubelet looks at a quiet pod
}  // namespace

rt::Task<SetUp> sync_csi(PodSite& site, Volume& volume, VolumeSource source) {
  VolumeContext& context = site.context;
  if (context.csi == nullptr) co_return Error(Reason::kInvalid, "this node has no CSI drivers");
  MK_CO_ASSIGN(CsiVolume wanted, csi_volume(source.pod, source.spec, source.persistent));
  volume.read_only = wanted.read_only;
  if (volume.path.empty() || volume.republished) {
    const auto mounted = co_await context.csi->set_up(source.pod, wanted);
    if (!mounted.ok() && mounted.error().is(Reason::kServiceUnavailable))
      co_return SetUp(SetUp::kPending, mounted.error().message());
    if (!mounted.ok()) co_return mounted.error();
    volume.path = mounted->path;
    volume.device = volume.device || wanted.block;
    volume.republished = volume.republished || mounted->republish;
  }
  volume.look_again.reset();
  const bool may_grow = source.claim && context.csi->expands(wanted.driver);
  if (may_grow || volume.republished) volume.look_again = context.clock.now() + kLookAgain;
  if (may_grow) MK_CO_TRY(co_await grow_with_claim(context, std::move(wanted), std::move(source)));
  co_return ok();
}

}  // namespace mk::kubelet
