#pragma once

#include <string_view>

#include "mk/api/json.h"
#include "mk/cel/env.h"

// Selectors of devices, as DeviceClasses and ResourceClaims have them: expressions over one variable,
// `device`.
namespace mk::cel {

// kInvalid: "compilation failed: ERROR: ..." or "must evaluate to bool".
Result<Program> compile_device_selector(std::string_view expression);

// Is this a valid `version` attribute: a version of semver.org 2.0.0?
bool is_device_version(std::string_view text);

// `device` is one of a ResourceSlice's spec.devices. An error is the expression's own.
Result<bool> selects_device(const Program& selector, std::string_view driver, const api::Json& device);

}  // namespace mk::cel
