#pragma once

#include "strategies/fields.h"

namespace mk::apiserver {

// The list `conditions` of `status`, whose elements are of the type metav1.Condition.
void validate_conditions(const api::Json& status, const Path& path, Report& report);

}  // namespace mk::apiserver
