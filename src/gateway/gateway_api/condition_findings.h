#pragma once

#include <vector>

#include "gateway_api/gateways.h"

namespace mk::gateway {

// The conditions of add_gateways() that keep an object from being served, as findings. Pure.
std::vector<Diagnostic> condition_findings(const ObjectsByKind& judged);

}  // namespace mk::gateway
