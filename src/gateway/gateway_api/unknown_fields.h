#pragma once

#include <string_view>
#include <vector>

#include "mk/gateway/review.h"

namespace mk::gateway {

// A cluster can have the CRDs of a later release or of the experimental channel. Adds a finding if the spec
// of `object` has a field or an enumerated value that mk's own definition of `kind` lacks.
void report_unknown_fields(std::string_view kind, const api::Object& object,
                           std::vector<Diagnostic>& findings);

}  // namespace mk::gateway
