#pragma once

#include "mk/api/object.h"

namespace mk::backup {

// The parts of a PersistentVolume and of its claim that a restore needs to create them again. Each has a few
// KiB at most, so that no tenant can make a manifest too large to read. The cluster's snapshot has the whole
// objects.
api::Json stored_volume(const api::Object& volume);
api::Json stored_claim(const api::Object& claim);

}  // namespace mk::backup
