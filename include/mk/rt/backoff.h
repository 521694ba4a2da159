#pragma once

#include <algorithm>

#include "mk/rt/task.h"

namespace mk::rt {

// An exponential back-off: the first delay, then twice as long after each failure, up to the longest.
class Backoff {
 public:
  constexpr Backoff(Duration first, Duration longest) : first_(first), longest_(longest) {}

  // Counts a failure, and returns the delay that follows it.
  constexpr Duration next() { return after(++failures_); }
  constexpr void reset() { failures_ = 0; }
  constexpr int failures() const { return failures_; }

  // The delay after so many failures, for callers that store only the count.
  constexpr Duration after(int failures) const {
    Duration delay = first_;
    for (int i = 1; i < failures && delay < longest_ && delay > Duration::zero(); ++i) delay *= 2;
    return std::min(delay, longest_);
  }

 private:
  Duration first_, longest_;
  int failures_ = 0;
};

}  // namespace mk::rt
