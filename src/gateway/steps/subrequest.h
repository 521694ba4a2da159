#pragma once

#include "steps/step.h"

namespace mk::gateway {

// Sends a request without a body to up to three endpoints of `servers`, beginning with that of `turn`, and
// reads a response of up to 1 MiB within 30 s. The error is that of the last attempt.
rt::Task<Result<net::Response>> send_subrequest(StepContext& context, const Backend& servers,
                                                std::size_t turn, net::Request request);

}  // namespace mk::gateway
