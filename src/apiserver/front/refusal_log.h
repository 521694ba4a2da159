#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "mk/rt/clock.h"

namespace mk::apiserver {

// Limits the log lines that clients without credentials can cause.
class RefusalLogLimit {
 public:
  static constexpr int kLinesPerMinute = 10;

  // Empty if this refusal must not be logged. Otherwise the number of refusals left out since the last line.
  std::optional<std::uint64_t> admit(rt::MonoTime now) {
    if (lines_ == 0 || now - window_start_ >= std::chrono::minutes(1)) {
      window_start_ = now;
      lines_ = 0;
    }
    if (lines_ == kLinesPerMinute) {
      ++suppressed_;
      return std::nullopt;
    }
    ++lines_;
    return std::exchange(suppressed_, 0);
  }

 private:
  rt::MonoTime window_start_;
  int lines_ = 0;
  std::uint64_t suppressed_ = 0;
};

}  // namespace mk::apiserver
