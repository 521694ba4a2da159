#pragma once

#include "strategies/fields.h"

namespace mk::apiserver {

// A metav1.LabelSelector; absent is fine.
void validate_label_selector(const api::Json* selector, const Path& path, Report& report);
bool empty_selector(const api::Json* selector);

// `spec.selector` is well-formed and matches the labels of the template; an absent selector matches nothing.
// Returns whether it is well-formed.
bool validate_selector_of_template(const api::Json& spec, const Path& path, Report& report);
// The same for a selector that must be present and not empty; `empty` is the message for an empty one.
// Kubernetes does not look at the template if this returns false.
bool validate_workload_selector(const api::Json& spec, const Path& path, std::string_view empty,
                                Report& report);

}  // namespace mk::apiserver
