#pragma once

#include "mk/api/object.h"

namespace mk::controller::upgradeplan {

extern const char* const kDefinition;  // of the kind, in YAML

// Whether an earlier release has stored the definition. A later release's has all fields, and must stay.
bool lacks_fields(const api::Object& stored, const api::Object& wanted);

}  // namespace mk::controller::upgradeplan
