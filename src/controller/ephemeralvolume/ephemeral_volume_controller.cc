#include "ephemeralvolume/ephemeral_volume_controller.h"

#include "kit/objects.h"
#include "mk/api/resource.h"
#include "mk/api/volume_matching.h"

namespace mk::controller {

using api::Object;
using api::resources::kPods;
using api::volume::kClaims;

namespace {

const std::string kPodsByEphemeralClaim = "pods-by-ephemeral-claim";

std::vector<std::string> ephemeral_claims(const Object& pod) {
  std::vector<std::string> out;

  for (const auto volume : corev1::Pod(pod).spec().volumes())
    if (volume.ephemeral())
      out.push_back(std::string(pod.ns()) + "/" + api::volume::claim_of_volume(pod.name(), volume));
  return out;
}

}  // namespace

EphemeralVolumeController::EphemeralVolumeController(Context& context_)
    : Controller(context_, "ephemeral-volume-controller"),
      pods_(watch(kPods,
                  [](const Object& before, const Object& after) {
                    // A pod's volumes never change; what matters is that there is a new pod.
                    const bool is_new = after && (!before || before.uid() != after.uid());
                    return is_new && !ephemeral_claims(after).empty() ? Keys{after.key()} : Keys();
                  })),
      claims_(watch(kClaims, [this](const Object& before, const Object& after) {
        Keys keys;
        if (after) return keys;
        // The pod's own claim, or a foreign one that had taken the name.
        for (const auto& pod : pods_.by_index(kPodsByEphemeralClaim, before.key().str()))
          keys.push_back(pod.key());
        return keys;
      })) {
  context().informers.indexed(kPods, kPodsByEphemeralClaim, ephemeral_claims);
}

rt::Task<Result<void>> EphemeralVolumeController::reconcile(api::Key key) {
  const auto pod = pods_.get(key);
  if (!pod || pod.deleting() || pod_finished(pod)) co_return ok();
  for (const auto volume : corev1::Pod(pod).spec().volumes()) {
    if (volume.ephemeral()) MK_CO_TRY(co_await make_claim(pod, volume));
  }
  co_return ok();
}

rt::Task<Result<void>> EphemeralVolumeController::make_claim(Object pod, corev1::Volume volume) {
  const auto name = api::volume::claim_of_volume(pod.name(), volume);
  const auto present = claims_.get(api::Key(std::string(pod.ns()), name));
  if (present && controlled_by(present, pod.uid())) co_return ok();
  const auto foreign = [&] {
    event(pod, "Warning", "FailedBinding",
          "ephemeral volume: PVC " + name + " was not created for pod " + pod.key().str() +
              " (pod is not owner)");
  };
  if (present) {
    foreign();
    co_return ok();
  }
  const auto wanted = volume.ephemeral().volume_claim_template();
  api::Draft<corev1::PersistentVolumeClaim> claim;
  claim.set_kind();
  claim.metadata().labels().set(wanted.metadata().labels());
  claim.metadata().annotations().set(wanted.metadata().annotations());
  claim.metadata().name().set(name);
  claim.metadata().ns().set(pod.ns());
  add_controller(claim.metadata(), pod, api::Gvk{"", "v1", "Pod"});
  claim.spec().set(wanted.spec());
  auto made =
      co_await client().create(kClaims, std::string(pod.ns()), claim.finish(), client::WriteOptions());
  if (made.ok()) co_return ok();
  if (made.error().is(Reason::kAlreadyExists) || namespace_terminating(made.error())) co_return ok();
  event(pod, "Warning", "FailedBinding",
        "ephemeral volume: create PVC " + name + ": " + std::string(made.error().message()));
  co_return std::move(made).error();
}

}  // namespace mk::controller
