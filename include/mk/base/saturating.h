#pragma once

#include <cstdint>

namespace mk {

// Returns a + b, or the nearest value that fits. Amounts in objects may be as large as 2^63-1.
constexpr std::int64_t saturating_add(std::int64_t a, std::int64_t b) {
  std::int64_t sum = 0;
  if (!__builtin_add_overflow(a, b, &sum)) return sum;
  return b > 0 ? INT64_MAX : INT64_MIN;
}

}  // namespace mk
