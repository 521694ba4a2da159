#include "volume/protection.h"

#include <algorithm>
#include <set>

#include "kit/finalizers.h"
#include "kit/objects.h"
#include "mk/api/volume_matching.h"

namespace mk::controller {

using api::Object;
using api::resources::kPods;
using api::volume::kClaims;
using api::volume::kVolumes;

namespace {

constexpr std::string_view kClaimFinalizer = "kubernetes.io/pvc-protection",
                           kVolumeFinalizer = "kubernetes.io/pv-protection",
                           kClassFinalizer = "kubernetes.io/vac-protection";
const api::Gvr kAttributesClasses{"storage.k8s.io", "v1", "volumeattributesclasses"};

// Of a claim the wanted one, the one it has, and the one it is on its way to; of a volume the one it has.
std::set<std::string> attributes_classes(const Object& object) {
  std::set<std::string> out;
  // A volume has the first of these fields too.
  const auto claim = api::view_of<corev1::PersistentVolumeClaim>(object);
  out.emplace(claim.spec().volume_attributes_class_name());
  out.emplace(claim.status().current_volume_attributes_class_name());
  out.emplace(claim.status().modify_volume_status().target_volume_attributes_class_name());
  out.erase("");
  return out;
}

std::vector<api::Key> attributes_classes_set_free(const Object& before, const Object& after) {
  std::vector<api::Key> keys;
  const auto now = attributes_classes(after);
  for (const auto& name : attributes_classes(before))
    if (!now.contains(name)) keys.emplace_back("", name);
  return keys;
}

// The kubelet has done with it, volumes included; it is there for its finalizers alone.
bool has_gone(const Object& pod) {
  return pod.deleting() && api::metadata_of(pod).deletion_grace_period_seconds() == 0;
}

// A kubelet starts no pod whose claim is being deleted, so only those that a node has already count. A pod
// that was deleted in the foreground waits for the claims that were made for it: they do not wait for the
// pod.
bool uses(const Object& pod, const std::string& claim) {
  if (node_name_of(pod).empty()) return false;
  const auto volumes = corev1::Pod(pod).spec().volumes();
  return std::any_of(volumes.begin(), volumes.end(), [&](corev1::Volume volume) {
    return api::volume::claim_of_volume(pod.name(), volume) == claim &&
           !(volume.ephemeral() && has_gone(pod));
  });
}

bool names_claims(const Object& pod) {
  return !pod_finished(pod);
}

}  // namespace

ClaimProtection::ClaimProtection(Context& context_)
    : Controller(context_, "pvc-protection-controller", 1),
      claims_(watch(kClaims, self)),
      pods_(watch(kPods, [](const Object& before, const Object& after) {
        // Where a use begins or ends.
        Keys keys;
        if (before && after && before.uid() == after.uid() && has_gone(before) == has_gone(after) &&
            names_claims(before) == names_claims(after))
          return keys;
        for (const Object* pod : {&before, &after})
          for (const auto& claim : pod_claims(*pod)) keys.push_back(key_of_text(claim));
        return keys;
      })) {
  context().informers.indexed(kPods, kPodsByClaim, pod_claims);
}

rt::Task<Result<void>> ClaimProtection::reconcile(api::Key key) {
  const auto claim = claims_.get(key);
  if (!claim) co_return ok();
  const bool held = has_finalizer(claim, kClaimFinalizer);
  if (!claim.deleting()) {
    // Claims from before there was admission.
    if (!held) co_return co_await write_finalizer(client(), kClaims, claim, kClaimFinalizer, true);
    co_return co_await tell_use(claim);
  }
  if (!held) co_return ok();
  MK_CO_ASSIGN(const bool used, co_await in_use(key));
  if (used) co_return ok();
  co_return co_await write_finalizer(client(), kClaims, claim, kClaimFinalizer, false);
}

// Of bound claims alone: whoever binds one writes its status too.
rt::Task<Result<void>> ClaimProtection::tell_use(Object claim) {
  if (corev1::PersistentVolumeClaim(claim).status().phase() != corev1::PersistentVolumeClaimPhase::kBound)
    co_return ok();
  const auto pods = pods_.by_index(kPodsByClaim, claim.key().str());
  const bool used = std::any_of(pods.begin(), pods.end(), names_claims);
  const char* status = used ? "False" : "True";
  const auto known = api::condition_of(corev1::PersistentVolumeClaim(claim).status().conditions(),
                                       corev1::PersistentVolumeClaimConditionType::kUnused);
  if (known.status().text() == status) co_return ok();
  auto changed = with_condition(
      claim,
      used ? Condition("Unused", status, "PodUsingPVC", "A pod is currently referencing this PVC")
           : Condition("Unused", status, "NoPodsUsingPVC", "No pods are currently referencing this PVC"),
      clock().now());
  co_return co_await write_status(kClaims, claim, std::move(changed));
}

// The cache first; before the claim goes for good, the server.
rt::Task<Result<bool>> ClaimProtection::in_use(api::Key key) {
  for (const auto& pod : pods_.by_index(kPodsByClaim, key.str())) {
    if (uses(pod, key.name)) co_return true;
  }
  MK_CO_ASSIGN(const auto pods, co_await client().list(kPods, key.ns, client::ListOptions()));
  co_return std::any_of(pods.items.begin(), pods.items.end(),
                        [&key](const Object& pod) { return uses(pod, key.name); });
}

AttributesClassProtection::AttributesClassProtection(Context& context_)
    : Controller(context_, "volumeattributesclass-protection-controller", 1),
      classes_(watch(kAttributesClasses, self)),
      claims_(watch(kClaims, attributes_classes_set_free)),
      volumes_(watch(kVolumes, attributes_classes_set_free)) {}

rt::Task<Result<void>> AttributesClassProtection::reconcile(api::Key key) {
  const auto found = classes_.get(key);
  if (!found) co_return ok();
  const bool held = has_finalizer(found, kClassFinalizer);
  if (held != found.deleting()) co_return ok();
  const auto names_it = [&key](const Object& object) {
    return attributes_classes(object).contains(key.name);
  };
  const auto claims = claims_.all(), volumes = volumes_.all();
  if (held && (std::any_of(claims.begin(), claims.end(), names_it) ||
               std::any_of(volumes.begin(), volumes.end(), names_it)))
    co_return ok();
  co_return co_await write_finalizer(client(), kAttributesClasses, found, kClassFinalizer, !held);
}

VolumeProtection::VolumeProtection(Context& context_)
    : Controller(context_, "pv-protection-controller", 1), volumes_(watch(kVolumes, self)) {}

rt::Task<Result<void>> VolumeProtection::reconcile(api::Key key) {
  const auto volume = volumes_.get(key);
  if (!volume) co_return ok();
  const bool held = has_finalizer(volume, kVolumeFinalizer);
  if (!volume.deleting()) {
    if (held) co_return ok();
    co_return co_await write_finalizer(client(), kVolumes, volume, kVolumeFinalizer, true);
  }
  const bool used =
      corev1::PersistentVolume(volume).status().phase() == corev1::PersistentVolumePhase::kBound;
  if (!held || used) co_return ok();
  co_return co_await write_finalizer(client(), kVolumes, volume, kVolumeFinalizer, false);
}

}  // namespace mk::controller
