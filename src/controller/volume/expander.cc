#include "volume/expander.h"

#include <fmt/core.h>

#include "kit/claims.h"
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
      })) {
  watch(kVolumes, [](const Object&, const Object& after) {
    const bool is_asked = after && !after.annotation(api::mirror::kSizeRequest).empty();
    return is_asked ? Keys{key_of_text(reserved_for(after))} : Keys();
  });
}

rt::Task<Result<void>> VolumeExpander::reconcile(api::Key key) {
  const auto claim = claims_.get(key);
  if (!wants_more(claim)) co_return ok();
  const api::Key volume_key("", std::string(corev1::PersistentVolumeClaim(claim).spec().volume_name()));
  auto found = co_await client().get(kVolumes, volume_key);
  if (!found.ok()) co_return found.error().is(Reason::kNotFound) ? ok() : Result<void>(found.error());
  Object volume = *found;
  if (!refers_to(volume, claim)) co_return ok();
  if (api::mirror::record_of(volume)) co_return co_await expand_mirrored(claim, volume);
  if (volume.label(kLocalPathNode).empty()) {
    event(claim, "Normal", "ExternalExpanding", "waiting for an external controller to expand this PVC");
    co_return ok();
  }
  if (size_of(volume) < requested_size(claim)) {
    const Object bigger = api::edited(corev1::PersistentVolume(volume), [&](auto& draft) {
      draft.spec().capacity()["storage"].set(requested_size(claim));
    });
    MK_CO_ASSIGN(volume, co_await client().update(kVolumes, bigger, "", client::WriteOptions()));
  }
  api::Draft<corev1::PersistentVolumeClaim> grown(claim);
  grown.status().capacity()["storage"].set(size_of(volume));
  MK_CO_TRY(co_await write_status(kClaims, claim, grown.finish()));
  event(claim, "Normal", "VolumeResizeSuccessful", "ExpandVolume succeeded for volume " + volume_key.name);
  co_return ok();
}

// MirrorController reports the size to the claim when the nodes have it.
rt::Task<Result<void>> VolumeExpander::expand_mirrored(Object claim, Object volume) {
  const std::int64_t bytes = requested_size(claim).value();
  if (!(size_of(volume) < requested_size(claim))) co_return ok();
  if (bytes > api::mirror::kBytesMax) {
    event(claim, "Warning", "VolumeResizeFailed", "the request exceeds the size limit of mirrored volumes");
    co_return ok();
  }
  bool fits = true;
  const api::mirror::Record record = api::mirror::record_of(volume).value_or(api::mirror::Record());
  for (const api::mirror::Copy& copy : record.copies) {
    // A node that has reported no details is not asked. Nor is one without a copy, which gets its peer's
    // size.
    if (!copy.details.is_reported() ||
        (!copy.is_current() && (copy.key.empty() || copy.report.disk == api::mirror::Disk::kMissing)))
      continue;
    const bool has_answered = copy.details.asked_bytes == bytes;
    fits = fits && has_answered && copy.details.has_room;
    if (has_answered && !copy.details.has_room)
      event(
          claim, "Warning", "VolumeResizeFailed",
          fmt::format("the disk of node {} has no room for that size; lower the request, or free some space",
                      copy.node));
  }
  if (!fits && volume.annotation(api::mirror::kSizeRequest) == std::to_string(bytes)) co_return ok();
  if (!fits)
    event(claim, "Normal", "Resizing",
          "waiting for the nodes of both replicas to confirm that they have room");
  const Object changed = api::edited(corev1::PersistentVolume(volume), [&](auto& draft) {
    if (!fits) return draft.metadata().annotations()[api::mirror::kSizeRequest].set(std::to_string(bytes));
    draft.metadata().annotations()[api::mirror::kSizeRequest].erase();
    draft.spec().capacity()["storage"].set(requested_size(claim));
  });
  MK_CO_TRY(co_await client().update(kVolumes, changed, "", client::WriteOptions()));
  co_return ok();
}

}  // namespace mk::controller
