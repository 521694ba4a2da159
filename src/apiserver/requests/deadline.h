#pragma once

#include <algorithm>

#include "mk/base/result.h"
#include "mk/rt/clock.h"

namespace mk::apiserver {

inline Error request_timed_out() {
  return {Reason::kTimeout, "Timeout: request did not complete within the allotted timeout"};
}

// The time at which a request gets 504. A default one never passes.
class Deadline {
 public:
  Deadline() = default;
  Deadline(rt::Clock& clock, rt::Duration limit) : clock_(&clock), end_(clock.mono() + limit) {}

  // `wanted`, or what remains if that is less. kTimeout: nothing remains.
  Result<rt::Duration> cut(rt::Duration wanted) const {
    if (clock_ == nullptr) return wanted;
    const rt::Duration left = end_ - clock_->mono();
    if (left <= rt::Duration(0)) return request_timed_out();
    return std::min(wanted, left);
  }
  bool has_passed() const { return clock_ != nullptr && clock_->mono() >= end_; }

 private:
  rt::Clock* clock_ = nullptr;
  rt::MonoTime end_;
};

}  // namespace mk::apiserver
