#pragma once

#include "mk/api/object.h"
#include "mk/rt/clock.h"

namespace mk::controller::upgradeplan {

// Whether a node may begin its upgrade at that time. kInvalid: spec.window is malformed. Pure.
Result<bool> is_in_window(const api::Object& plan, rt::WallTime now);

}  // namespace mk::controller::upgradeplan
