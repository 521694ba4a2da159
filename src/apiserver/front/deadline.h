#pragma once

#include "http/call.h"
#include "mk/rt/clock.h"

namespace mk::apiserver {

// Runs `handler`, which answers `call`, and answers 504 in its place if it has not begun its response within
// `limit`. The handler runs to its end, and its response is discarded. It calls no further webhook and
// begins no commit, but a commit that has begun may still take effect.
rt::Task<> answer_within(rt::Clock& clock, rt::Duration limit, Call& call, rt::Task<> handler);

}  // namespace mk::apiserver
