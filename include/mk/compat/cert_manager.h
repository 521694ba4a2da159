#pragma once

#include <string_view>

namespace mk::compat {

// All pods that answer cert-manager's HTTP-01 challenges have this label. Their others differ for each
// challenge.
inline constexpr std::string_view kAcmeSolverLabel = "acme.cert-manager.io/http01-solver";

}  // namespace mk::compat
