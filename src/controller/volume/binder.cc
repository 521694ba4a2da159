#include "volume/binder.h"

#include "kit/objects.h"
#include "mk/api/editors/storagev1.h"
#include "mk/api/quantity.h"
#include "mk/api/volume_matching.h"

namespace mk::controller {

namespace storagev1 = api::storagev1;

using api::Object;
using namespace api::volume;

namespace {

const std::string kUnbound = "unbound-by-class", kByClass = "by-class", kByReservation = "by-reservation",
                  kByVolumeName = "claims-by-volume-name";

bool has(const Object& object, std::string_view annotation) {
  return object.find_annotation(annotation).has_value();
}

std::string_view volume_name(const Object& claim) {
  return corev1::PersistentVolumeClaim(claim).spec().volume_name();
}

std::vector<std::string> unbound_class(const Object& claim) {
  if (!volume_name(claim).empty() || claim.deleting()) return {};
  return {class_of(claim)};
}

std::vector<std::string> named_volume_index(const Object& claim) {
  return volume_name(claim).empty() ? std::vector<std::string>()
                                    : std::vector{std::string(volume_name(claim))};
}

// A resizer records the old size while the node still has to grow the file system.
void set_usable_capacity(api::Editor<corev1::PersistentVolumeClaimStatus> status, const Object& volume) {
  status.capacity().set(corev1::PersistentVolume(volume).spec().capacity());
  const auto before =
      api::Quantity::parse(volume.annotation("volume.alpha.kubernetes.io/pre-resize-capacity"));
  if (before.ok()) status.capacity()["storage"].set(*before);
}

std::vector<std::string> class_index(const Object& object) {
  return {class_of(object)};
}

std::vector<std::string> claim_index(const Object& volume) {
  auto claim = reserved_for(volume);
  return claim.empty() ? std::vector<std::string>() : std::vector<std::string>{std::move(claim)};
}

}  // namespace

VolumeBinder::VolumeBinder(Context& context_)
    : Controller(context_, "persistent-volume-binder"),
      claims_(watch(kClaims, [this](const Object& before,
                                    const Object& after) { return concerned_by_claim(before, after); })),
      volumes_(watch(kVolumes, [this](const Object& before,
                                      const Object& after) { return concerned_by_volume(before, after); })),
      classes_(watch(kClasses, [this](const Object& before, const Object& after) {
        Keys keys;
        std::vector<std::string> names{std::string((after ? after : before).name())};
        if (after && is_default_class(after)) names.emplace_back();  // claims that wait for a default
        for (const auto& name : names) {
          for (const auto& claim : claims_.by_index(kUnbound, name)) keys.push_back(claim.key());
        }
        return keys;
      })) {
  context().informers.indexed(kClaims, kUnbound, unbound_class);
  context().informers.indexed(kClaims, kByVolumeName, named_volume_index);
  context().informers.indexed(kVolumes, kByClass, class_index);
  context().informers.indexed(kVolumes, kByReservation, claim_index);
}

Controller::Keys VolumeBinder::concerned_by_claim(const Object& before, const Object& after) {
  const auto& claim = after ? after : before;
  Keys keys{claim.key()};
  for (const auto& volume : volumes_.by_index(kByReservation, claim.key().str()))
    keys.push_back(volume.key());
  return keys;
}

// Its own key; the claim it is for and those that name it; and when it is free, the claims that wait for one
// of its class.
Controller::Keys VolumeBinder::concerned_by_volume(const Object& before, const Object& after) {
  const auto& volume = after ? after : before;
  Keys keys{volume.key()};
  for (const auto& claim : claims_.by_index(kByVolumeName, std::string(volume.name())))
    keys.push_back(claim.key());
  for (const auto* object : {&before, &after}) {
    if (const auto ref = corev1::PersistentVolume(*object).spec().claim_ref())
      keys.emplace_back(std::string(ref.ns()), std::string(ref.name()));
  }
  if (!after || corev1::PersistentVolume(after).spec().claim_ref()) return keys;
  for (const auto& claim : claims_.by_index(kUnbound, class_of(after))) keys.push_back(claim.key());
  return keys;
}

rt::Task<Result<void>> VolumeBinder::reconcile(api::Key key) {
  if (key.ns.empty()) {
    const auto volume = volumes_.get(key);
    if (!volume) co_return ok();
    co_return co_await reconcile_volume(volume);
  }
  const auto claim = claims_.get(key);
  if (!claim) co_return ok();
  co_return co_await reconcile_claim(claim);
}

// --- claims ---------------------------------------------------------------------------------------------

rt::Task<Result<void>> VolumeBinder::reconcile_claim(Object claim) {
  if (has(claim, kBindCompleted)) co_return co_await keep_bound(claim);
  if (claim.deleting()) co_return ok();
  if (volume_name(claim).empty()) co_return co_await look_for_volume(claim);
  co_return co_await bind_named(claim);
}

// A claim that left its class open gets the default class also when that comes after it.
rt::Task<Result<bool>> VolumeBinder::take_default_class(Object claim) {
  const bool open = !corev1::PersistentVolumeClaim(claim).spec().has_storage_class_name() &&
                    !has(claim, "volume.beta.kubernetes.io/storage-class");
  if (!open) co_return false;
  const auto found = default_class(classes_.all());
  if (!found) co_return false;
  api::Draft<corev1::PersistentVolumeClaim> changed(claim);
  changed.spec().storage_class_name().set(found.name());
  MK_CO_TRY(co_await client().update(kClaims, changed.finish(), "", {}));
  co_return true;  // its own change brings it back
}

rt::Task<Result<void>> VolumeBinder::look_for_volume(Object claim) {
  // Before anything is asked about classes: somebody keeps this volume, and what is in it, for the claim.
  const auto reserved = choose(claim, volumes_.by_index(kByReservation, claim.key().str()), true);
  if (reserved) co_return co_await bind(claim, reserved);
  const auto class_name = class_of(claim);
  const auto storage_class = class_name.empty() ? Object() : classes_.get(api::Key("", class_name));
  const bool waits = storage_class && storagev1::StorageClass(storage_class).volume_binding_mode() ==
                                          storagev1::VolumeBindingMode::kWaitForFirstConsumer;
  const bool scheduled = has(claim, kSelectedNode);
  const auto volume = choose(claim, volumes_.by_index(kByClass, class_name), waits);
  if (volume) co_return co_await bind(claim, volume);
  MK_CO_ASSIGN(const bool changed, co_await take_default_class(claim));
  if (changed) co_return ok();
  MK_CO_TRY(co_await set_claim_phase(claim, corev1::PersistentVolumeClaimPhase::kPending));
  if (waits && !scheduled) {
    event(claim, "Normal", "WaitForFirstConsumer", "waiting for first consumer to be created before binding");
  } else if (storage_class) {
    co_return co_await wait_for_provisioner(claim, storage_class);
  } else if (class_name.empty()) {
    event(claim, "Normal", "FailedBinding",
          "no persistent volumes available for this claim and no storage class is set");
  } else {
    event(claim, "Warning", "ProvisioningFailed",
          "storageclass.storage.k8s.io \"" + class_name + "\" not found");
  }
  co_return ok();
}

rt::Task<Result<void>> VolumeBinder::wait_for_provisioner(Object claim, Object storage_class) {
  const std::string provisioner(storagev1::StorageClass(storage_class).provisioner());
  if (provisioner == "kubernetes.io/no-provisioner") co_return ok();
  static constexpr std::string_view kNew = "volume.kubernetes.io/storage-provisioner",
                                    kOld = "volume.beta.kubernetes.io/storage-provisioner";
  if (claim.annotation(kNew) != provisioner || claim.annotation(kOld) != provisioner) {
    api::Draft<corev1::PersistentVolumeClaim> marked(claim);
    for (const auto name : {kNew, kOld}) marked.metadata().annotations()[name].set(provisioner);
    MK_CO_TRY(co_await client().update(kClaims, marked.finish(), "", {}));
  }
  event(claim, "Normal", "ExternalProvisioning",
        "Waiting for a volume to be created either by the external provisioner '" + provisioner +
            "' or manually by the system administrator. If volume creation is delayed, please verify that "
            "the provisioner is running and correctly registered.");
  co_return ok();
}

// A user named the volume.
rt::Task<Result<void>> VolumeBinder::bind_named(Object claim) {
  const auto volume = volumes_.get(api::Key("", std::string(volume_name(claim))));
  if (volume && !corev1::PersistentVolume(volume).spec().claim_ref()) {
    const auto why = volume.deleting() ? "the volume is marked for deletion" : mismatch(claim, volume);
    if (why.empty()) co_return co_await bind(claim, volume);
    event(claim, "Warning", "VolumeMismatch",
          "Cannot bind to requested volume \"" + std::string(volume.name()) + "\": " + why);
  } else if (volume && refers_to(volume, claim)) {
    co_return co_await bind(claim, volume);
  } else if (volume) {
    event(claim, "Warning", "FailedBinding",
          "volume \"" + std::string(volume.name()) + "\" already bound to a different claim.");
  }
  co_return co_await set_claim_phase(claim, corev1::PersistentVolumeClaimPhase::kPending);
}

// A binding is for ever: without its volume the claim is lost.
rt::Task<Result<void>> VolumeBinder::keep_bound(Object claim) {
  const std::string name(volume_name(claim));
  if (name.empty())
    co_return co_await lose(claim, "ClaimLost",
                            "Bound claim has lost reference to PersistentVolume. Data on "
                            "the volume is lost!");
  auto volume = volumes_.get(api::Key("", name));
  if (!volume) {
    // The cache may be behind; what is lost stays lost, so the server is asked.
    auto live = co_await client().get(kVolumes, api::Key("", name));
    if (!live.ok() && live.error().is(Reason::kNotFound))
      co_return co_await lose(claim, "ClaimLost",
                              "Bound claim has lost its PersistentVolume. Data on the volume is lost!");
    if (!live.ok()) co_return std::move(live).error();
    volume = *live;
  }
  if (!corev1::PersistentVolume(volume).spec().claim_ref() || refers_to(volume, claim))
    co_return co_await bind(claim, volume);
  co_return co_await lose(claim, "ClaimMisbound",
                          "Two claims are bound to the same volume, this one is bound incorrectly");
}

rt::Task<Result<void>> VolumeBinder::lose(Object claim, std::string reason, std::string message) {
  if (corev1::PersistentVolumeClaim(claim).status().phase() == corev1::PersistentVolumeClaimPhase::kLost)
    co_return ok();
  event(claim, "Warning", std::move(reason), std::move(message));
  co_return co_await set_claim_phase(claim, corev1::PersistentVolumeClaimPhase::kLost);
}

// Four writes, in an order in which a crash between any two is completed by the next run: the volume is
// reserved before the claim says that it has it.
rt::Task<Result<void>> VolumeBinder::bind(Object claim, Object volume) {
  if (corev1::PersistentVolume(volume).spec().claim_ref().uid() != claim.uid()) {
    api::Draft<corev1::PersistentVolume> reserved(volume);
    set_claim_reference(reserved.spec().claim_ref(), claim);
    if (!corev1::PersistentVolume(volume).spec().claim_ref())
      reserved.metadata().annotations()[kBoundByController].set("yes");
    MK_CO_ASSIGN(volume, co_await client().update(kVolumes, reserved.finish(), "", {}));
  }
  MK_CO_TRY(co_await set_volume_phase(volume, corev1::PersistentVolumePhase::kBound));
  if (volume_name(claim) != volume.name() || !has(claim, kBindCompleted)) {
    api::Draft<corev1::PersistentVolumeClaim> taken(claim);
    if (volume_name(claim).empty()) taken.metadata().annotations()[kBoundByController].set("yes");
    taken.spec().volume_name().set(volume.name());
    taken.metadata().annotations()[kBindCompleted].set("yes");
    MK_CO_ASSIGN(claim, co_await client().update(kClaims, taken.finish(), "", {}));
  }
  const bool was_bound =
      corev1::PersistentVolumeClaim(claim).status().phase() == corev1::PersistentVolumeClaimPhase::kBound;
  if (was_bound && corev1::PersistentVolumeClaim(claim).status().access_modes() ==
                       corev1::PersistentVolume(volume).spec().access_modes())
    co_return ok();
  const auto spec = corev1::PersistentVolume(volume).spec();
  api::Draft<corev1::PersistentVolumeClaim> bound(claim);
  bound.status().phase().set(corev1::PersistentVolumeClaimPhase::kBound);
  bound.status().access_modes().set(spec.access_modes());
  if (!was_bound) {  // from then on the resizer writes these
    set_usable_capacity(bound.status(), volume);
    if (const auto attributes = spec.volume_attributes_class_name(); !attributes.empty())
      bound.status().current_volume_attributes_class_name().set(attributes);
  }
  MK_CO_TRY(co_await client().update(kClaims, bound.finish(), "status", {}));
  co_return ok();
}

// --- volumes --------------------------------------------------------------------------------------------

rt::Task<Result<void>> VolumeBinder::reconcile_volume(Object volume) {
  const auto ref = corev1::PersistentVolume(volume).spec().claim_ref();
  // Free, or reserved by name for a claim that has not come yet.
  if (!ref || ref.uid().empty())
    co_return co_await set_volume_phase(volume, corev1::PersistentVolumePhase::kAvailable);
  MK_CO_ASSIGN(const auto claim, co_await live_claim(volume));
  if (!claim) co_return co_await release(volume);
  if (volume_name(claim) == volume.name())
    co_return co_await set_volume_phase(volume, corev1::PersistentVolumePhase::kBound);
  if (volume_name(claim).empty()) {
    if (!api::volume::has_same_mode(claim, volume)) {
      const auto message = "Cannot bind PersistentVolume \"" + std::string(volume.name()) +
                           "\" to PersistentVolumeClaim \"" + std::string(claim.name()) +
                           "\" due to incompatible volumeMode.";
      for (const Object& each : {volume, claim}) event(each, "Warning", "VolumeMismatch", message);
      co_return ok();
    }
    enqueue(claim.key());  // half bound: the claim's turn completes it
    co_return ok();
  }
  // The claim has another volume.
  const bool made_for_it = has(volume, kProvisionedBy) &&
                           corev1::PersistentVolume(volume).spec().persistent_volume_reclaim_policy() ==
                               corev1::PersistentVolumeReclaimPolicy::kDelete;
  if (made_for_it) co_return co_await release(volume);
  co_return co_await unbind(volume);
}

// The claim that the volume is bound to; empty when it is gone for certain.
rt::Task<Result<Object>> VolumeBinder::live_claim(Object volume) {
  const auto ref = corev1::PersistentVolume(volume).spec().claim_ref();
  const api::Key key(std::string(ref.ns()), std::string(ref.name()));
  const auto uid = ref.uid();
  auto claim = claims_.get(key);
  if (claim && claim.uid() == uid) co_return claim;
  auto live = co_await client().get(kClaims, key);
  if (live.ok()) co_return live->uid() == uid ? *live : Object();
  if (live.error().is(Reason::kNotFound)) co_return Object();
  co_return std::move(live).error();
}

rt::Task<Result<void>> VolumeBinder::release(Object volume) {
  const auto phase = corev1::PersistentVolume(volume).status().phase();
  if (phase == corev1::PersistentVolumePhase::kFailed) co_return ok();
  if (phase != corev1::PersistentVolumePhase::kReleased) {
    MK_CO_TRY(co_await set_volume_phase(volume, corev1::PersistentVolumePhase::kReleased));
    co_return ok();  // its own change brings it back
  }
  co_return co_await reclaim(volume);
}

// Retained volumes wait for their administrator; those of an outside provisioner are deleted by it. mk has no
// plugin that could delete or recycle any other.
rt::Task<Result<void>> VolumeBinder::reclaim(Object volume) {
  const auto policy = corev1::PersistentVolume(volume).spec().persistent_volume_reclaim_policy().value_or(
      corev1::PersistentVolumeReclaimPolicy::kRetain);
  const bool recycle = policy == corev1::PersistentVolumeReclaimPolicy::kRecycle;
  const bool has_deleter = has(volume, kProvisionedBy) || corev1::PersistentVolume(volume).spec().csi();
  if (policy == corev1::PersistentVolumeReclaimPolicy::kRetain || volume.deleting() ||
      (has_deleter && !recycle))
    co_return ok();
  const auto message = recycle ? std::string("No recycler plugin found for the volume!")
                               : "error getting deleter volume plugin for volume \"" +
                                     std::string(volume.name()) + "\": no volume plugin matched";
  const char* reason = recycle ? "VolumeFailedRecycle" : "VolumeFailedDelete";
  event(volume, "Warning", reason, message);
  co_return co_await set_volume_phase(volume, corev1::PersistentVolumePhase::kFailed, reason, message);
}

// Back to what it was before the controller, or as the user who reserved it wrote it.
rt::Task<Result<void>> VolumeBinder::unbind(Object volume) {
  api::Draft<corev1::PersistentVolume> freed(volume);
  if (has(volume, kBoundByController)) {
    freed.spec().claim_ref().erase();
    freed.metadata().annotations()[kBoundByController].erase();
  } else {
    freed.spec().claim_ref().uid().erase();
  }
  MK_CO_TRY(co_await client().update(kVolumes, freed.finish(), "", {}));
  co_return ok();
}

// --- writes ---------------------------------------------------------------------------------------------

rt::Task<Result<void>> VolumeBinder::set_claim_phase(Object claim, corev1::PersistentVolumeClaimPhase phase) {
  if (corev1::PersistentVolumeClaim(claim).status().phase() == phase) co_return ok();
  api::Draft<corev1::PersistentVolumeClaim> changed(claim);
  const auto status = changed.status();
  status.phase().set(phase);
  status.access_modes().erase();
  status.capacity().erase();
  status.current_volume_attributes_class_name().erase();
  co_return co_await write_status(kClaims, claim, changed.finish());
}

rt::Task<Result<void>> VolumeBinder::set_volume_phase(Object volume, corev1::PersistentVolumePhase phase,
                                                      std::string reason, std::string message) {
  if (corev1::PersistentVolume(volume).status().phase() == phase) co_return ok();
  api::Draft<corev1::PersistentVolume> changed(volume);
  const auto status = changed.status();
  status.phase().set(phase);
  status.last_phase_transition_time().set(rt::format_time(clock().now()));
  api::set_unless_empty(status.reason(), reason);
  api::set_unless_empty(status.message(), message);
  co_return co_await write_status(kVolumes, volume, changed.finish());
}

}  // namespace mk::controller
