#pragma once

#include <string_view>

#include "mk/api/object.h"

// The generic ephemeral volumes of pods, whose data goes with its pod.
namespace mk::volumes {

// Annotation of a PersistentVolume: the uid of the ephemeral claim for which it was made. The provisioner
// removes it when the claim leaves its pod.
inline constexpr std::string_view kEphemeralMark = "mk.io/ephemeral";

bool is_ephemeral_claim(const api::Object& claim);
// False once the volume is bound to another claim.
bool is_ephemeral_volume(const api::Object& volume);

}  // namespace mk::volumes
