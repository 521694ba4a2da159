#include "mk/base/assert.h"

#include <fmt/format.h>

#include <cstdio>
#include <cstdlib>
#include <stdexcept>

namespace mk::detail {

void assert_failed(const char* condition, const char* file, int line) {
  throw std::logic_error(fmt::format("assertion failed: {} ({}:{})", condition, file, line));
}

void invariant_broken(const char* condition, const char* file, int line) noexcept {
  std::fprintf(stderr, "mk: assertion failed: %s (%s:%d)\n", condition, file, line);
  std::abort();
}

}  // namespace mk::detail
