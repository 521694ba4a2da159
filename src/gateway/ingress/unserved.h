#pragma once

#include <vector>

#include "ingress/translation.h"

// Findings for the routes that other objects keep from being served. Pure.
namespace mk::gateway {

// The table's routes are sorted, and do not have the default backends yet.
void report_shadowed_paths(const RouteOwners& owners, Translation& translation);
// Call this when no further route can become forbidden.
void report_forbidden_routes(const RouteOwners& owners, Translation& translation);

}  // namespace mk::gateway
