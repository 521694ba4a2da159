#include "volume/expander.h"

#include "kit/objects.h"
#include "mk/api/mirror.h"
#include "mk/api/quantity.h"
#include "mk/api/volume_matching.h"

namespace mk::controller {

using api::Object;
using namespace api::volume;

namespace {

api::Quantity storage_in(api::Map<std::optional<api::Quantity>> amounts) {
  return amounts["storage"].value_or(api::Quantity());
}

api::Quantity requested_size(corev1::PersistentVolumeClaim claim) {
  return storage_in(claim.spec().resources().requests());
}

api::Quantity size_of(corev1::PersistentVolume volume) {
  return storage_in(volume.spec().capacity());
}

bool wants_more(const Object& claim) {
  return claim &&
         corev1::PersistentVolumeClaim(claim).status().phase() ==
             corev1::PersistentVolumeClaimPhase::kBound &&
         storage_in(corev1::PersistentVolumeClaim(claim).status().capacity()) < requested_size(claim);
}

}  // namespace

VolumeExpander::VolumeExpander(Context& context_)
    : Controller(context_, "expand-controller", 1),
      claims_(watch(kClaims, [](const Object& before, const Object& after) {
        const bool known = wants_more(before) && after && requested_size(before) == requested_size(after);
        return !known && wants_more(after) ? Keys{after.key()} : Keys();
      })) {}

rt::Task<Result<void>> VolumeExpander::reconcile(api::Key key) {
  const auto claim = claims_.get(key);
  if (!wants_more(claim)) co_return ok();
  const api::Key volume_key("", std::string(corev1::PersistentVolumeClaim(claim).spec().volume_name()));
  auto found = co_await client().get(kVolumes, volume_key);
  if (!found.ok()) co_return found.error().is(Reason::kNotFound) ? ok() : Result<void>(found.error());
  Object volume = *found;
  if (!refers_to(volume, claim)) co_return ok();
  const bool is_mirrored = api::mirror::record_of(volume).has_value();
  if (is_mirrored && requested_size(claim).value() > api::mirror::kBytesMax) {
    event(claim, "Warning", "VolumeResizeFailed", "the request exceeds the size limit of mirrored volumes");
    co_return ok();
  }
  if (volume.label(kLocalPathNode).empty() && !is_mirrored) {
    event(claim, "Normal", "ExternalExpanding", "waiting for an external controller to expand this PVC");
    co_return ok();
  }
  if (size_of(volume) < requested_size(claim)) {
    const Object bigger = api::edited(corev1::PersistentVolume(volume), [&](auto& draft) {
      draft.spec().capacity()["storage"].set(requested_size(claim));
    });
    MK_CO_ASSIGN(volume, co_await client().update(kVolumes, bigger, "", client::WriteOptions()));
  }
  if (is_mirrored) co_return ok();  // MirrorController reports the size when the nodes have it
  api::Draft<corev1::PersistentVolumeClaim> grown(claim);
  grown.status().capacity()["storage"].set(size_of(volume));
  MK_CO_TRY(co_await write_status(kClaims, claim, grown.finish()));
  event(claim, "Normal", "VolumeResizeSuccessful", "ExpandVolume succeeded for volume " + volume_key.name);
  co_return ok();
}

}  // namespace mk::controller
