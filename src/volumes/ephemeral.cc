#include "mk/volumes/ephemeral.h"

#include "mk/api/any_object.h"
#include "mk/api/pods.h"
#include "mk/api/views/corev1.h"

namespace mk::volumes {

// A StatefulSet also gives claims to its pods when it scales down, but their names end with that of the pod.
bool is_ephemeral_claim(const api::Object& claim) {
  const auto owner = api::controller_of(api::metadata_of(claim));
  return owner.kind() == "Pod" && claim.name().starts_with(std::string(owner.name()) + "-");
}

bool is_ephemeral_volume(const api::Object& volume) {
  const std::string_view claim = volume.annotation(kEphemeralMark);
  return !claim.empty() && claim == api::corev1::PersistentVolume(volume).spec().claim_ref().uid();
}

}  // namespace mk::volumes
