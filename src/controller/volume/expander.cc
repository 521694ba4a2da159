#include "volume/expander.h"

#include "mk/api/quantity.h"
#include "mk/api/volume_matching.h"

namespace mk::controller {

using api::Object;
using namespace api::volume;

namespace {

constexpr char kRequested[] = "spec.resources.requests.storage";

api::Quantity size_at(const Object& object, const char* path) {
  return api::Quantity::parse(api::str(object.json(), path)).value_or(api::Quantity());
}

bool wants_more(const Object& claim) {
  return claim && api::str(claim.json(), "status.phase") == "Bound" &&
         size_at(claim, "status.capacity.storage") < size_at(claim, kRequested);
}

}  // namespace

VolumeExpander::VolumeExpander(Context& context_)
    : Controller(context_, "expand-controller", 1),
      claims_(watch(kClaims, [](const Object& before, const Object& after) {
        const bool known =
            wants_more(before) && after && before.text_at(kRequested) == after.text_at(kRequested);
        return !known && wants_more(after) ? Keys{after.key()} : Keys();
      })) {}

rt::Task<Result<void>> VolumeExpander::reconcile(api::Key key) {
  const auto claim = claims_.get(key);
  if (!wants_more(claim)) co_return ok();
  const api::Key volume_key("", std::string(claim.text_at("spec.volumeName")));
  auto found = co_await client().get(kVolumes, volume_key);
  if (!found.ok()) co_return found.error().is(Reason::kNotFound) ? ok() : Result<void>(found.error());
  Object volume = *found;
  if (!refers_to(volume, claim)) co_return ok();
  if (volume.label(kLocalPathNode).empty()) {
    event(claim, "Normal", "ExternalExpanding", "waiting for an external controller to expand this PVC");
    co_return ok();
  }
  if (size_at(volume, "spec.capacity.storage") < size_at(claim, kRequested)) {
    const Object bigger = volume.with([&](api::Json& json) {
      api::set(json, "spec.capacity.storage", api::text(claim.text_at(kRequested)));
    });
    MK_CO_ASSIGN(volume, co_await client().update(kVolumes, bigger, "", client::WriteOptions()));
  }
  api::Json grown = claim.json();
  api::set(grown, "status.capacity.storage", api::text(volume.text_at("spec.capacity.storage")));
  MK_CO_TRY(co_await write_status(kClaims, claim, std::move(grown)));
  event(claim, "Normal", "VolumeResizeSuccessful", "ExpandVolume succeeded for volume " + volume_key.name);
  co_return ok();
}

}  // namespace mk::controller
