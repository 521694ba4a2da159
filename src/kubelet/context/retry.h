#pragma once

#include "mk/rt/clock.h"

namespace mk::kubelet {

inline constexpr rt::Duration kLongestRetry = std::chrono::minutes(5);

// A retry that is further away than the longest delay was planned before the clock was put back.
inline bool retry_is_due(rt::WallTime retry, rt::WallTime now) {
  return retry <= now || retry - now > kLongestRetry;
}

}  // namespace mk::kubelet
