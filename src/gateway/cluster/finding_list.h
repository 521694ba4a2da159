#pragma once

#include <string>
#include <vector>

#include "mk/gateway/review.h"

// How the gateway's findings reach the operator: as events, and as a list that `mk doctor` reads. Pure.
namespace mk::gateway {

// On the gateway's own EndpointSlices. Unlike an event, the list is gone as soon as its cause is.
inline constexpr const char* kFindingsAnnotation = "mk.io/gateway-findings";

const char* event_reason(const Diagnostic& finding);

// A JSON array of {kind, namespace, name, reason, message}, or "" for no findings. It is bounded for each
// namespace and in total, and ignored features come last.
std::string write_finding_list(const std::vector<Diagnostic>& findings);

}  // namespace mk::gateway
